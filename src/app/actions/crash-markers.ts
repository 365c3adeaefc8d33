/**
 * Detects a poison message. An action is a request that a device has queued, and a back end calls
 * the app's function `decide` to accept or refuse it. The action's input can make `decide` end the
 * process, or keep it busy until it is killed. The next back end would take the same action and end
 * too, and no user would get an answer. A count in memory does not survive that, so a back end
 * writes a marker before it calls `decide`, and deletes it afterwards. The markers that are left
 * over count the crashes.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { crashMarkersKey } from '../keys/action-keys.ts'
import { majorityOf, type ProposerDependencies } from '../agree/paxos.ts'

/**
 * The back ends agree on an action's decision by Paxos, and each attempt takes a round. So many
 * rounds mean many failed attempts, which may be crashes. Markers are used only after this many
 * rounds, because they cost each call three requests: a get, a put and a delete.
 */
export const roundsWithoutMarkers = 3
const markersMax = 5

export class CrashMarkers {
  readonly #dependencies: ProposerDependencies
  readonly #key: string
  readonly #expiresAt: number

  constructor(dependencies: ProposerDependencies, action: string, expiresAt: number) {
    this.#dependencies = dependencies
    this.#key = crashMarkersKey(action)
    this.#expiresAt = expiresAt
  }

  /**
   * True if so many calls of `decide` are unfinished that no further one may begin. Each has left
   * its marker as a sibling (a concurrent value) of one key.
   */
  async areTooMany(): Promise<boolean> {
    const { peer, signal } = this.#dependencies
    const { values } = await peer.get(this.#key, { ...majorityOf(peer).read, signal })
    return values.length >= markersMax
  }

  /**
   * Runs `call` between the write and the delete of a marker. The put has no context, so it becomes
   * a sibling of the other markers. The delete has the context of that put, so it removes only this
   * one.
   */
  async around<Result>(call: () => Promise<Result>): Promise<Result> {
    const { peer } = this.#dependencies
    const { write } = majorityOf(peer)
    // These writes have no signal, because a back end that is being stopped must delete its marker
    // too.
    const { context } = await peer.put(this.#key, null, '', {
      ...write,
      expiresAt: this.#expiresAt
    })
    try {
      return await call()
    } finally {
      await peer.delete(this.#key, context, write)
    }
  }
}

export function suspectedCrashError(): StoreError {
  return new StoreError(
    'ERR_USAGE',
    `${markersMax} calls of decide have not ended. This action may be what crashes the back ends, ` +
      'and it is refused unless one of those calls ends.'
  )
}
