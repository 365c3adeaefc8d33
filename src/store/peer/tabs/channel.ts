/**
 * The messages between tabs. They come from this origin, which can read the database anyway, so
 * they are trusted. None has the cluster's secret. Some have a ticket, or the key that
 * authenticates contexts, but the database has those too.
 */
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import type { Channel, Origin } from '../../../dynamo/ports/origin.ts'
import type { PeerStateCopy } from './route.ts'
import type { CallName } from '../service/call-table.ts'

/**
 * The version in package.json. Only tabs of one version call each other, so a release may change
 * the calls.
 */
export const libraryVersion = '0.11.0'

/**
 * A message on the channel that all tabs share. Every release must keep that channel's name, and
 * `version` in each of its messages, so that a tab can find out that it is outdated.
 *
 * A tab says `hello` to look for the leader, which answers with `leader`. That answer has the id of
 * its present *term* as leader, and `fingerprints`, which are hashes of the options on which tabs
 * must agree to share a peer. Once the answer says that the leader's peer has started (`isReady`),
 * the tab asks to `connect`, and names the channel for its session. The message `ended` says that
 * the shared peer has ended. Its `isForgotten` is true if a sign-out (`forget`) has deleted the
 * peer's data.
 */
export type Announcement =
  /** With `advanced`, the leader tells the waiting tabs that its slow start is making progress. */
  | { readonly type: 'hello' | 'advanced' }
  | {
      readonly type: 'leader'
      readonly term: string
      readonly fingerprints: readonly string[]
      readonly cluster: string
      readonly isReady: boolean
    }
  | { readonly type: 'connect'; readonly term: string; readonly session: string }
  | { readonly type: 'ended'; readonly isForgotten: boolean }

/**
 * A message on the channel of one *session*, the connection of one follower tab to the leader tab.
 */
export type FollowerMessage =
  | {
      readonly type: 'call'
      readonly id: number
      readonly name: CallName
      readonly input: readonly unknown[]
    }
  | { readonly type: 'abort'; readonly id: number }
  | { readonly type: 'ping' | 'close' }
  | Settled

export type LeaderMessage =
  /**
   * A function cannot cross to another tab. So if a follower's call has a callback, as an update
   * does, the leader sends `back` to have it run there with the argument `question`. `call` is the
   * id of that call, and the follower answers under this message's `id`.
   */
  | {
      readonly type: 'back'
      readonly id: number
      readonly call: number
      readonly question: unknown
    }
  | { readonly type: 'state'; readonly stateCopy: PeerStateCopy }
  /** `alive` says only that the leader runs. */
  | { readonly type: 'close' | 'alive' }
  | Settled

/** The answer to a `call` or a `back`. An error that is no `StoreError` crosses as `undefined`. */
type Settled =
  | { readonly type: 'result'; readonly id: number; readonly result: unknown }
  | { readonly type: 'error'; readonly id: number; readonly error: PlainError | undefined }

/** An error crosses as a plain object, because structured cloning would drop these fields. */
type PlainError = Pick<StoreError, 'code' | 'message' | 'outcome' | 'details'>

interface Numbered {
  readonly number: number
}

/**
 * The channel of one session. Chromium drops the messages for a page that is paused in a debugger.
 * So the messages are numbered, and a gap counts as a `close`: the follower then connects again,
 * and repeats its open calls.
 */
export function openSessionChannel<Out, In>(
  origin: Origin,
  name: string,
  receive: (message: In | { readonly type: 'close' }) => void
): Channel<Out> {
  let sent = 0
  let received = 0
  const channel = origin.openChannel<Out & Numbered, In & Numbered>(name, message =>
    receive(message.number === received++ ? message : { type: 'close' })
  )
  return {
    post: message => {
      // `post` throws for a message that cannot be cloned. The count rises only afterwards, or the
      // receiver would see a gap and close the session.
      channel.post({ ...message, number: sent })
      sent += 1
    },
    close: () => channel.close()
  }
}

/** Sends the result or the error of `work`. */
export async function reply(
  channel: Channel<Settled>,
  id: number,
  work: () => Promise<unknown>
): Promise<void> {
  try {
    channel.post({ type: 'result', id, result: await work() })
  } catch (thrown) {
    const error = isStoreError(thrown)
      ? {
          code: thrown.code,
          message: thrown.message,
          outcome: thrown.outcome,
          details: thrown.details
        }
      : undefined
    channel.post({ type: 'error', id, error })
  }
}

export function settle(waiting: PromiseWithResolvers<unknown> | undefined, message: Settled): void {
  if (message.type === 'result') return waiting?.resolve(message.result)
  const { error } = message
  waiting?.reject(
    error === undefined
      ? new Error('A function in another tab threw.')
      : new StoreError(error.code, error.message, error)
  )
}

/** Orders versions as semver does: a prerelease comes before its release. */
export function compareVersions(a: string, b: string): number {
  if (a === b) return 0
  // Numbers are padded so that they sort as text. `~` sorts after the `-` of a prerelease.
  const sortable = (version: string): string =>
    `${version.replaceAll(/\d+/g, digits => digits.padStart(16, '0'))}${version.includes('-') ? '' : '~'}`
  return sortable(a) < sortable(b) ? -1 : 1
}
