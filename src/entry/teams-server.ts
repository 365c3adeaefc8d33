/**
 * `dynamesh/teams/server`: teams for a back end that mounts its own session handler.
 *
 * @packageDocumentation
 */
import { keepHistories } from '../app/jobs/background.ts'
import type { AppRules } from '../app/model/rules.ts'
import { serveTeamsOn } from '../app/teams/team-server.ts'
import type { ServeTeamsOptions, TeamServer } from '../app/members/types.ts'
import type { Peer } from '../store/api/peer.ts'
import { namesUnder } from '../store/peer/operations/stored-names.ts'

export type { ServeTeamsOptions, TeamServer, TeamSummary } from '../app/members/types.ts'

/**
 * Keeps the teams of an app, until it is stopped or the peer is. Give its `grantsOf` to your login,
 * and its `actions` to `serveActions`. `startServer` does all that for its option `teams`. Throws
 * `ERR_OPTIONS`.
 *
 * @example const served = serveTeams(peer, rules, { renew: async user => console.log(user) })
 */
export function serveTeams<Rules extends AppRules>(
  peer: Peer,
  rules: Rules,
  options: ServeTeamsOptions
): TeamServer<Rules> {
  const teams = serveTeamsOn(namesUnder, peer, rules, options)
  const worker = keepHistories({ peer, teams, namesUnder, onError: options.onError })
  const stop = (): void => {
    void worker?.stop()
    teams.stop()
  }
  // `users.map(teams.grantsOf)` would pass further arguments.
  return { ...teams, stop, grantsOf: (user, own) => teams.grantsOf(user, own) }
}
