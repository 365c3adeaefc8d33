/** An app's teams on a test cluster, with devices in place of pages. */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { TicketGrant } from '../../store/api/access.ts'
import type { Peer } from '../../store/api/peer.ts'
import { until } from '../../store/support/live.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { abortOnStop } from '../runtime/stopping.ts'
import { actionsOf, serveActions } from '../actions/calls.ts'
import type { ActionDefinitions } from '../actions/definition.ts'
import type { Actions } from '../actions/types.ts'
import { backgroundOptions, declaredIn } from '../jobs/declarations.ts'
import { testBackground } from '../jobs/testing.ts'
import type { BackgroundOptions, Jobs } from '../jobs/types.ts'
import type { NamesUnder } from '../members/erasing.ts'
import { teamsOf } from '../teams/page.ts'
import { declaredRules, type AppRules, type TeamRules } from '../model/rules.ts'
import { serveTeamsOn } from '../teams/team-server.ts'
import type { Teams, TeamServer } from '../members/types.ts'

/** Options of `testApp`, as `startServer` takes them. */
export interface TestAppOptions<
  Rules extends AppRules,
  Definitions extends ActionDefinitions
> extends BackgroundOptions<Rules> {
  /** The result of `defineModel`. */
  readonly model?: Rules | undefined
  /** The result of `defineTeams`, for an app that has no `model`. */
  readonly teams?: Rules | undefined
  /** Gives the app's actions, by name. @default none */
  readonly actions?: ((peer: Peer, teams: TeamServer<NoInfer<Rules>>) => Definitions) | undefined
  /** Gets each failure of an action, or of a function of the model. @default it is written to the console */
  readonly onError?: ((error: unknown) => void) | undefined
}

/** One device of a user. `useTeams` takes it in place of a session. */
export interface TestUser<Rules extends AppRules, Definitions extends ActionDefinitions> {
  /** The user's name. */
  readonly user: string
  /** The device's peer. `cutNetwork(true)` takes it offline. */
  readonly peer: Peer
  /** The user's teams. */
  readonly teams: Teams<Rules>
  /** The user's actions. */
  readonly actions: Actions<Definitions>
}

/** The back end of an app, inside a test. */
export interface TestApp<
  Rules extends AppRules = TeamRules,
  Definitions extends ActionDefinitions = ActionDefinitions
> {
  /** The back end's peer, which reads and writes everything. */
  readonly peer: Peer
  /** The back end's calls for teams. */
  readonly teams: TeamServer<Rules>
  /** The back end's calls for background jobs. */
  readonly jobs: Jobs
  /**
   * Resolves when the devices that are online have sent their writes, and the histories, hooks,
   * derived lists and due jobs have dealt with them. A job or a hook that fails gets one more
   * attempt, and is not waited for after it. For an action, await its answer first.
   *
   * @example await app.settled()
   */
  settled(this: void): Promise<void>
  /**
   * Moves the clock of jobs and schedules forward, by milliseconds or to a date, and then waits as
   * `settled` does. Every job and schedule that falls due in between is run. `Date.now` stays as it
   * is.
   *
   * @example await app.advanceClock(24 * 3_600_000)
   */
  advanceClock(this: void, to: number | Date): Promise<void>
  /**
   * Starts a further device, on which this user is logged in. It has no `files`, `sync`, `problems`
   * or `signOut`. So call `useSession` in one component at the top of your page, and pass the
   * session down. `peer.refused()` lists the writes that the server has refused.
   *
   * @example const ada = await app.logIn('ada')
   */
  logIn(this: void, user: string): Promise<TestUser<Rules, Definitions>>
  /**
   * Stops all peers. Their data is gone then.
   *
   * @example await app.stop()
   */
  stop(this: void): Promise<void>
}

interface Cluster {
  readonly server: Peer
  device(options: {
    user: string
    grants: []
    grantsOf: () => Promise<readonly TicketGrant[]>
  }): Promise<Peer>
  stop(): Promise<void>
}

/**
 * Implements `testApp`. The platform passes in `testCluster`, which starts the peers, and
 * `namesUnder`, which finds the lists and keys under a prefix.
 */
export async function testAppOn<Rules extends AppRules, Definitions extends ActionDefinitions>(
  { namesUnder, testCluster }: { namesUnder: NamesUnder; testCluster: () => Promise<Cluster> },
  options: TestAppOptions<Rules, Definitions>
): Promise<TestApp<Rules, Definitions>> {
  const reader = new OptionReader('testApp options', options, [
    'model',
    'teams',
    'actions',
    'onError',
    ...backgroundOptions
  ])
  const rules = declaredRules(reader) as Rules | undefined
  reader.finish()
  if (rules === undefined) throw new StoreError('ERR_OPTIONS', 'testApp needs the option model.')
  const { onError } = options
  const work = declaredIn(options, rules)
  const cluster = await testCluster()
  const { server } = cluster
  const devices = new Map<string, Peer[]>()
  // Ends the tickets of a user's devices, so that they fetch new ones with her present grants.
  const renew = (user: string): Promise<unknown> =>
    Promise.all((devices.get(user) ?? []).map(({ peerId }) => server.expireTickets(peerId)))
  // Resolves when each device that is online has sent its writes. A test cannot rely on having
  // awaited them, because a write may resolve before a slow server has answered.
  const sent = (): Promise<unknown> =>
    Promise.all(
      [...devices.values()].flat().map(async peer => {
        const lifetime = abortOnStop(peer)
        await until(
          peer.sync(),
          state => state !== 'saving' && state !== 'saved here',
          lifetime.signal
        )
        // The state does not tell of all writes that are on their way. A device that has just come
        // back is still `'waiting for the network'`, and a refused write hides the others.
        peer.addEventListener('network:cut', () => lifetime.abort(), { signal: lifetime.signal })
        // `sent` rejects if the device goes offline or stops meanwhile, which ends the wait too.
        if (!lifetime.signal.aborted && !peer.status().networkCut)
          await peer.sent({ signal: lifetime.signal }).catch(() => undefined)
        lifetime.abort()
      })
    )
  try {
    const inner = serveTeamsOn(namesUnder, server, rules, {
      renew,
      onError
    })
    const teams: TeamServer<Rules> = inner
    serveActions(server, { ...options.actions?.(server, teams), ...teams.actions }, { onError })
    return {
      peer: server,
      teams,
      ...testBackground({ peer: server, teams: inner, namesUnder, onError }, work, sent),
      logIn: async user => {
        const peer = await cluster.device({
          user,
          grants: [],
          grantsOf: () => teams.grantsOf(user)
        })
        devices.set(user, [...(devices.get(user) ?? []), peer])
        const own = teamsOf({ peer, user }, rules)
        const actions = actionsOf<Definitions>(peer, user)
        await until(own.live(), ({ isKnown }) => isKnown, abortOnStop(peer).signal)
        return { user, peer, teams: own, actions }
      },
      stop: () => cluster.stop()
    }
  } catch (error) {
    await cluster.stop()
    throw error
  }
}
