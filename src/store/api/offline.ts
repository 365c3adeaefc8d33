/** The lists that must be on a device when it goes offline. */
import type { StoreError } from '../../dynamo/core/errors.ts'
import type { Live } from '../support/live.ts'
import type { KeyPart } from './keys.ts'

/** A collection, one of its groups such as `items.in('groceries')`, or the name of a list. */
export type ListInput = KeyPart | { readonly list: string }

/** How far one offline list has got. */
export interface OfflineList {
  /** Its name, as the `list` of a collection. It is `undefined` for a name that is no text. */
  readonly list: string | undefined
  /**
   * True when the whole list is on this device's disk, as it was at some moment when the device was
   * online. Later changes may be missing: see `isCurrent`.
   */
  readonly isReady: boolean
  /** True while the device hears of its changes, and has missed none. */
  readonly isCurrent: boolean
  /** How many of its entries this device has. */
  readonly entries: number
  /**
   * Why it is not being fetched: `ERR_QUOTA` if it does not fit, `ERR_FORBIDDEN` without a grant,
   * or `ERR_OVERLOADED` if the ticket allows no more watches.
   */
  readonly error: StoreError | undefined
}

/** How far all offline lists have got. */
export interface OfflineState {
  /** False until the device has looked at its disk. */
  readonly isKnown: boolean
  /** True when there are offline lists, and each is ready. */
  readonly isReady: boolean
  /** The lists, in the order in which they were asked for. */
  readonly lists: readonly OfflineList[]
  /** The bytes that they take. */
  readonly bytes: number
  /**
   * The bytes that they may take: `keptBytesMax`, and at most half of `storageBytesMax`, so that
   * writes still find space.
   */
  readonly bytesMax: number
  /**
   * The error of the first list that has one, or why the peer has stopped. Being offline is no
   * error.
   */
  readonly error: StoreError | undefined
}

export interface OfflineCalls {
  /**
   * Makes these lists offline lists of this device, beside those that it has. They are fetched
   * ahead, stay current while the device is online, and are never evicted. That holds for all tabs
   * and after a reload. Resolves when the request is stored, and `offline()` tells when they are
   * here.
   *
   * It takes a collection, one of its groups, the name of a list, or an array of these. The tab
   * that runs the peer holds each of these lists in memory, and each counts towards the device's
   * limit of watches.
   *
   * @throws StoreError `ERR_OVERLOADED` for more than 1,024 lists in all; `ERR_QUOTA`, `ERR_IO`
   *
   * @example await peer.keepOffline([items, items.in('groceries')])
   */
  keepOffline(lists: ListInput | readonly ListInput[]): Promise<void>
  /**
   * Takes `keepOffline` back. What the device has of the lists stays until the space is needed.
   *
   * @example await peer.stopKeepingOffline(items.in('groceries'))
   */
  stopKeepingOffline(lists: ListInput | readonly ListInput[]): Promise<void>
  /**
   * Returns a live value that says whether all offline lists are on this device, and how far each
   * has got. In React, give its `subscribe` and `snapshot` to `useSyncExternalStore`. For a
   * progress bar, count the lists that are ready, because the length of a list is not known before
   * it has arrived.
   *
   * @example peer.offline().subscribe(({ isReady, error }) => render(error?.message ?? isReady))
   */
  offline(): Live<OfflineState>
}
