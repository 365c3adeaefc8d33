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
 * Serves the teams of an app, until you call `stop` on the result or the peer stops. Pass the
 * result's `grantsOf` to your login, and its `actions` to `serveActions`. If you use `startServer`
 * with the option `teams`, it does all this for you. Throws `ERR_OPTIONS`.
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
  // The internal `grantsOf` has a third parameter, which is not public. The wrapper keeps a call
  // such as `users.map(teams.grantsOf)` from filling it by accident.
  return { ...teams, stop, grantsOf: (user, own) => teams.grantsOf(user, own) }
}
