/**
 * Makes sure that an import writes only into teams that exist. A collection that belongs to teams
 * has one list for each team, and the list's name contains the team's id. With a mistyped id, the
 * import would succeed, but fill a list that no page ever reads.
 */
import { teamOfName } from '../../app/model/ids.ts'
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Access } from '../access/access.ts'
import { listAndIdOf } from '../data/entries/selection.ts'
import { teamExists } from '../data/entries/team-names.ts'
import { partsOfList } from '../data/model/list-name.ts'
import type { Model } from '../data/model/model.ts'

const teamsMax = 50_000

export class KnownTeams {
  readonly #access: Access
  readonly #model: Model
  readonly #found = new RecentMap<string, true>(teamsMax)

  constructor(access: Access, model: Model) {
    this.#access = access
    this.#model = model
  }

  async mustHave(keys: readonly Uint8Array[]): Promise<void> {
    const { teamCollections = [] } = this.#model
    if (teamCollections.length === 0) return
    for (const list of new Set(keys.map(key => listAndIdOf(key)[0] ?? ''))) {
      const [name, scope] = partsOfList(list)
      if (scope === undefined || !teamCollections.includes(name)) continue
      // `jobs:acme/photos` gives the team `acme`. If the name has no well-formed team id, the scope
      // is looked up as it is.
      const team = teamOfName(list) ?? scope
      if (this.#found.get(team) === true) continue
      if (!(await teamExists(this.#access, team)))
        throw new StoreError(
          'ERR_NOT_FOUND',
          `No team has the id ${team}, so no page would read the list ${list}. dynamesh browse shows the ids. If you will found the team later, add --any-team. Nothing was written.`
        )
      this.#found.set(team, true)
    }
  }
}
