/**
 * How an extension reports its unsent work. A peer knows only the writes in its own outbox. A *part*
 * is an extension with a queue of its own, such as the uploads of files.
 *
 * Ada attaches a photo offline, and signs out. Her outbox is empty, but the photo exists only on her
 * device. So a sign-out asks each part what it would lose, and a session shows the work of all parts.
 */
import type { StoreError } from '../../dynamo/core/errors.ts'
import type { Live } from '../support/live.ts'
import type { KeyInput } from './keys.ts'
import type { SyncState } from './sync.ts'

/** Work that does not go on until the user decides. */
export interface Problem {
  /** Names the problem for as long as it is listed. */
  readonly id: string
  /** `'write'`, or the kind of its part. */
  readonly kind: string
  /** One short sentence in English that an end user can read. */
  readonly reason: string
  /** The code and the message for developers. */
  readonly error: StoreError
  /** False if `retry` is of no use, so that a page should not offer it. @default true */
  readonly canRetry?: boolean
  /**
   * Tries the work again. If it is refused again, it is listed again.
   *
   * @example await problem.retry()
   */
  retry(): Promise<void>
  /**
   * Gives the work up for good. This device has its only copy, so ask the user first.
   *
   * @example await problem.discard()
   */
  discard(): Promise<void>
}

/** The work of a part that has reached no server yet. */
export interface PartWork {
  /** How far the work has come on its way to a server. */
  readonly state: SyncState
  /** The number of pieces that will be sent without the user's help. */
  readonly unsent: number
  /** The number of pieces for which waiting does not help. */
  readonly refused: number
  /** What the user can retry or discard. */
  readonly problems: readonly Problem[]
  /** The key in which the part stores this work. Its write is then not counted a second time. */
  readonly key?: Uint8Array | undefined
}

/** A part of a device. `openFiles`, `actionsOf` and `syncDoc` each add one. */
export interface DevicePart {
  /** The noun for one piece of its work, such as `'file'`. A sign-out then counts in `details.files`. */
  readonly kind: string
  /**
   * Names the store that keeps the work through reloads. Tabs whose parts have the same name count
   * it once. `undefined` if only this tab has the work.
   */
  readonly name?: string | undefined
  /** The part's unsent work, as it changes. */
  readonly work: Live<PartWork>
  /**
   * Resolves when the work that the part has now is sent, refused or in the outbox, or when the
   * signal aborts. An action that waits for this part is stored on the device at once, but is sent
   * to the server only after this call has resolved.
   *
   * @example await part.sent?.(AbortSignal.timeout(1000))
   */
  sent?(signal: AbortSignal): Promise<void>
  /**
   * The first step of a sign-out: asks the servers whether they still have the recent work. What
   * they lack is unsent again.
   *
   * @example await part.verify?.()
   */
  verify?(): Promise<void>
  /**
   * The last step of a sign-out: deletes the part's data. Unless `isForced`, it must throw if work
   * has come since it was counted.
   *
   * @example await part.erase?.(false)
   */
  erase?(isForced: boolean): Promise<void>
}

/** Options of `sent`. */
export interface SentOptions {
  /** A key whose writes are not waited for. @default none */
  readonly except?: KeyInput | undefined
  /**
   * Leaves out the device's actions. A part that sends its work after the writes should do that,
   * because an action may be waiting for this very work. @default false
   */
  readonly exceptActions?: boolean | undefined
  /**
   * Also waits until another member or a mailbox has the writes, including those made meanwhile.
   * @default false
   */
  readonly shared?: boolean | undefined
  /** Ends the wait with `ERR_ABORTED`, in place of a group's limit of 60 seconds. */
  readonly signal?: AbortSignal | undefined
}

export interface PartCalls {
  /**
   * For authors of bindings: makes `forget` count and delete the data of this part too, whichever
   * tab calls it. Returns a function that takes the part away.
   *
   * @example const remove = peer.addPart(part)
   */
  addPart(part: DevicePart): () => void
  /**
   * The parts that this tab has added.
   *
   * @example const kinds = peer.parts().snapshot().map(({ kind }) => kind)
   */
  parts(): Live<readonly DevicePart[]>
  /**
   * Resolves when each write that is in the outbox now is on a server, or refused. That includes
   * actions. It does not wait for later writes, so it also ends while the user goes on typing.
   *
   * If a part of your own calls `sent` before it sends its work, pass `exceptActions: true`. An
   * action may be waiting for that very work, so the part and the action would wait for each other.
   * Without the option, once only such actions are left, `sent` waits for them for at most five
   * seconds of being online.
   *
   * With `replicas: 'all'`, it waits until a server, such as a group's always-on copy, has all
   * earlier writes of this device. If no other server is known, or the last one has left or was
   * evicted, it waits until another member or a mailbox has them. A mailbox counts only once it
   * has caught up with the later writes too. After 60 seconds without progress, that wait fails
   * with `ERR_UNSENT_WRITES`. The writes are kept, and still go out. With a `signal` or `shared`,
   * and for a server, there is no such limit.
   *
   * @example await peer.sent({ signal: AbortSignal.timeout(10_000) })
   */
  sent(options?: SentOptions): Promise<void>
}
