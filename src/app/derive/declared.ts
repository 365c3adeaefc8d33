/** The option `derived` of a back end, which takes the groups of a derivation from the model. */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { CollectionChanges } from '../../store/api/changes.ts'
import { pause } from '../../store/support/pause.ts'
import { textOf, utf8 } from '../../store/support/text.ts'
import type { ProposerParts } from '../agree/paxos.ts'
import type { CheckedModel } from '../model/checked-model.ts'
import type { NamesUnder } from '../members/erasing.ts'
import { userGroup } from '../model/ids.ts'
import { allTeamsOf, type SummaryRow } from '../members/stored.ts'
import { Deriver } from './deriver.ts'
import type { DerivedList, DerivedRow, Lists } from './types.ts'

export interface DerivingParts extends ProposerParts {
  readonly model: CheckedModel
  readonly namesUnder: NamesUnder
  readonly onError: (error: unknown) => void
}

export type DeclaredDerivation = Deriver<unknown, unknown, SummaryRow>

/** A back end may have crashed after it wrote the first row of a user, whose source is gone. */
const listAgainMs = 600_000

export function deriveDeclared(
  parts: DerivingParts,
  into: string,
  { from, rows }: DerivedList
): DeclaredDerivation {
  const { peer, surroundings, model, onError } = parts
  const listsOf = (name: string): Lists<unknown> =>
    Reflect.get(model.open(peer).all, name) as Lists<unknown>
  const scope = model.collections.get(into)?.scope
  const [teams, users] = [allTeamsOf(peer), new UserGroups(parts, into)]

  function rowsOf(
    source: unknown,
    summary: SummaryRow | undefined,
    { id, group: team }: { id: string; group: string | undefined }
  ): readonly DerivedRow<unknown>[] {
    const members = summary?.members
    if (members?.length === 0) return []
    const given = rows(source, { id, team, members: members ?? [] })
    // The deriver says what is wrong with anything else.
    const isArray: boolean = Array.isArray(given)
    if (!isArray) return given
    return given.flatMap(({ value, ...row }) => {
      if ('user' in row !== (scope === 'private'))
        throw new StoreError(
          'ERR_OPTIONS',
          `A row of ${into} names its user if the collection is private, and only then.`
        )
      if (scope !== 'private') return [{ group: scope === 'team' ? team : undefined, value }]
      // A job that still names Ben must not reach him after he has left the team.
      if (!row.user || members?.some(({ user }) => user === row.user) === false) return []
      return [{ group: users.add(userGroup(row.user)), value }]
    })
  }

  const options = {
    from: listsOf(from),
    fromGroups: model.collections.get(from)?.scope === 'team' ? teams : undefined,
    into: listsOf(into),
    intoGroups: scope === 'private' ? users : scope === 'team' ? teams : undefined,
    rows: rowsOf
  }
  return new Deriver(surroundings, peer, options, onError)
}

/** The groups of a private collection that have rows or should have some, as a feed. */
class UserGroups {
  readonly #parts: DerivingParts
  readonly #name: string
  readonly #groups = new Set<string>()
  readonly #fresh: string[] = []
  #waiting = new AbortController()

  constructor(parts: DerivingParts, name: string) {
    this.#parts = parts
    this.#name = name
    parts.signal.addEventListener('abort', () => this.#waiting.abort())
  }

  add(group: string): string {
    if (this.#groups.has(group)) return group
    this.#groups.add(group)
    this.#fresh.push(group)
    this.#waiting.abort()
    return group
  }

  async *changes(): AsyncGenerator<CollectionChanges<unknown>> {
    const { peer, surroundings, namesUnder, signal } = this.#parts
    for (let listAtMs = 0; !signal.aborted;) {
      if (surroundings.monotonicMs() >= listAtMs) {
        for await (const list of namesUnder(peer, 'lists', utf8(this.#name), signal, /^:[^:/\\]+$/))
          this.add(textOf(list)?.slice(this.#name.length + 1) ?? '=')
        listAtMs = surroundings.monotonicMs() + listAgainMs
      }
      this.#waiting = new AbortController()
      const changes = this.#fresh.splice(0).map(id => ({ id, value: true }))
      yield { changes, unreadable: [], cursor: '', reset: false, isCurrent: true }
      await pause(surroundings, listAgainMs, signal.aborted ? signal : this.#waiting.signal)
    }
  }
}
