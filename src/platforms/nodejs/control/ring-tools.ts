/**
 * The operator's tools behind the control socket: `top`, `repair`, compaction, and listing the
 * names of lists and keys. They run on a peer of this process, and return plain JSON data.
 */
import { decodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import { concatBytes, fromHex, toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import { lacksAll } from '../../../store/peer/operations/absent-keys.ts'
import {
  repairRange,
  type PartitionRange,
  type RepairProgress
} from '../../../store/peer/operations/range-repair.ts'
import { storedNames, type NameKind } from '../../../store/peer/operations/stored-names.ts'
import { topKeys, type TopKeys, type TopOptions } from '../../../store/peer/operations/top-keys.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { runOf } from '../../../store/peer/service/direct-link.ts'
import { keyText, printableJson } from '../../../store/support/escape.ts'
import { compact } from '../../../store/engine/disk/full-compaction.ts'
import type { BulkHints } from './many-keys.ts'

export interface TopReport extends Omit<
  TopKeys,
  'hottest' | 'largest' | 'conflicting' | 'clients'
> {
  readonly clients: readonly {
    readonly peerId: string
    readonly requestsPerMinute: number
    readonly writtenBytesPerMinute: number
    readonly refusedPerMinute: number
  }[]
  readonly hottest: readonly {
    readonly key: string
    readonly readsPerMinute: number
    readonly writesPerMinute: number
  }[]
  readonly largest: readonly { readonly key: string; readonly bytes: number }[]
  readonly conflicting: readonly {
    readonly key: string
    readonly siblings: number
    readonly conflictsPerMinute: number
  }[]
}

/** A page of the cluster's lists, as `storedNames` gives it. Names that are no text are left out. */
export interface ListNames {
  readonly names: readonly string[]
  /** The cursor of the next page, in hex. It is `undefined` on the last page. */
  readonly next: string | undefined
  /** False if no owner of some partition has answered, so that names may be missing. */
  readonly isWhole: boolean
}

export interface RingTools {
  /**
   * Gives a page of the lists' names, or with the kind `keys` a page of the plain keys. `after` is
   * the `next` of the page before.
   */
  lists(after: string | undefined, signal: AbortSignal, kind?: NameKind): Promise<ListNames>
  compact(signal: AbortSignal): Promise<void>
  top(options: TopOptions, signal: AbortSignal): Promise<TopReport>
  repair(range: PartitionRange, signal: AbortSignal): AsyncIterable<RepairProgress>
}

export function ringTools(peer: Peer): RingTools & BulkHints {
  return {
    lacksAll: keys => lacksAll(peer, keys),
    compact: signal => compact(runOf(peer).storage, signal),
    lists: async (after, signal, kind = 'lists') => {
      const start = after === undefined ? undefined : fromHex(after)
      const { names, next, isWhole } = await storedNames(peer, kind, start, signal)
      return {
        names: names.flatMap(name => decodeUtf8(name) ?? []),
        next: next && toHex(next),
        isWhole
      }
    },
    top: async (options, signal) => {
      const { hottest, largest, conflicting, clients, ...coverage } = await topKeys(
        peer,
        options,
        signal
      )
      return {
        hottest: hottest.map(({ key, reads, writes }) => ({
          key: keyOrListText(key),
          readsPerMinute: reads,
          writesPerMinute: writes
        })),
        largest: largest.map(({ key, bytes }) => ({ key: keyText(key), bytes })),
        // The count of siblings is 0 for a key that has had conflicts lately, but was not reported
        // among the keys with the most siblings. Every key has at least one sibling, so 1 is shown.
        conflicting: conflicting.map(({ key, siblings, conflicts }) => ({
          key: keyText(key),
          siblings: Math.max(siblings, 1),
          conflictsPerMinute: conflicts
        })),
        clients: clients.map(({ peer: peerId, requests, bytes, refused }) => ({
          peerId,
          requestsPerMinute: requests,
          writtenBytesPerMinute: bytes,
          refusedPerMinute: refused
        })),
        ...coverage
      }
    },
    repair: (range, signal) => repairRange(peer, range, signal)
  }
}

/**
 * Formats a key for `top`. Reads of a whole list are counted under a key that has the list's name
 * and no item. Such a key is shown as `["NAME",""]`, the form that `dynamesh keys --prefix` takes.
 */
function keyOrListText(key: Uint8Array): string {
  // A two-part key needs an item to parse, so one byte is appended. If that byte is the whole item,
  // the key had none.
  const [list, item] = partsOf(concatBytes(key, Uint8Array.of(0))) ?? []
  const isWholeList = list !== undefined && item?.length === 1
  const name = isWholeList ? decodeUtf8(list) : undefined
  return name === undefined ? keyText(key) : printableJson([name, ''])
}
