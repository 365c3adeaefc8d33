/**
 * Searches all stored values of a group for references to files, so that the garbage collection
 * (`kept-files.ts`) deletes no file that an entry refers to. It works like a conservative garbage
 * collector: whatever looks like a reference counts as one.
 *
 * The app lists its references by a function `needed`, but that function knows only the app's own
 * version. This search needs no schema, so Ada's old version of the app also finds the photos in a
 * collection that only Ben's newer version knows.
 *
 * A *source* is a list, or a key that is in no list. Its name here is its bytes in hexadecimal. A
 * *record* is an item of a signed history (`groups/history/`), which may refer to the photo of a
 * deleted entry.
 */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import { fileName, isFileName } from '../../relay-formats/album.ts'
import type { Peer } from '../../store/api/peer.ts'
import { peerHistories, recordedCollectionOf } from '../../store/support/history-lists.ts'
import type { ReadLog } from '../../store/support/read-log.ts'
import { textOf } from '../../store/support/text.ts'
import type { RecordKeys } from './file-memory.ts'

const pageItemsMax = 250
/** A file's name begins with this many digits of its hash. */
const hashDigits = 32
/**
 * Tells text from binary data: no text has a byte below the tab's, and each `encrypted` value or
 * Yjs update has one.
 */
const tabByte = 9

export interface StoredReferences {
  /** The names of the files that a stored value refers to. */
  readonly names: ReadonlySet<string>
  /** Those of them that a record of a history refers to, each with one such record. */
  readonly recordKeys: RecordKeys
  /** The sources with a value that is not plain text, so that it may hide a reference. */
  readonly opaqueSources: ReadonlySet<string>
  /**
   * True if a record of a history cannot be decrypted. Its files are then unknown, because the
   * app's `needed` does not list the files of records either.
   */
  readonly hasOpaqueRecords: boolean
}

const sourceOfKey = (key: Uint8Array): string => toHex(partsOf(key)?.[0] ?? key)

/** Returns the sources that `needed` has read, from the log of its reads. */
export const sourcesIn = ({ keys, lists }: ReadLog): ReadonlySet<string> =>
  new Set([...keys.map(sourceOfKey), ...lists.map(list => toHex(list))])

/**
 * Finds the files whose paths, `group/BYTES/HASH`, occur in a stored value. An app may also store a
 * reference in a form of its own. So for each of the `suspects`, which are names of files that a
 * relay has, its bare hash counts as a reference too. `losers` are searched too: they are values
 * that have lost a conflict, and that the app has decrypted.
 */
export async function storedReferences(
  peer: Peer,
  suspects: Iterable<string>,
  losers: readonly unknown[],
  signal: AbortSignal
): Promise<StoredReferences> {
  const byHash = new Map([...suspects].map(name => [name.slice(0, hashDigits), name]))
  const names = new Set<string>()
  const recordKeys: Record<string, RecordKey> = {}
  const search = (text: string, recordKey?: RecordKey): void => {
    const add = (name: string | undefined): void => {
      if (name === undefined || !isFileName(name)) return
      names.add(name)
      if (recordKey !== undefined) recordKeys[name] = recordKey
    }
    for (const [, bytes, hash = ''] of text.matchAll(/group\/(\d+)\/([\da-f]{32})/g))
      add(fileName(hash, Number(bytes)))
    // The lookahead finds overlapping matches, so a hash is also found inside longer hex text.
    for (const [, hash = ''] of text.matchAll(/(?=([\da-f]{32}))/g)) add(byHash.get(hash))
  }
  for (const loser of losers) search(JSON.stringify(loser))
  const decoder = new TextDecoder()
  const opaqueSources = new Set<string>()
  let hasOpaqueRecords = false
  for await (const { source, value, recordKey } of storedValues(peer, signal)) {
    const plain = textOf(value)
    if (plain === undefined || value.some(byte => byte < tabByte)) {
      opaqueSources.add(source)
      hasOpaqueRecords ||= recordKey !== undefined
    }
    search(plain ?? decoder.decode(value), recordKey)
  }
  return { names, recordKeys, opaqueSources, hasOpaqueRecords }
}

type RecordKey = RecordKeys[string]

interface StoredValue {
  readonly source: string
  readonly value: Uint8Array
  /** Only a record of a history has it. It is decrypted if this page has the keys of its collection. */
  readonly recordKey?: RecordKey | undefined
}

/** Yields each sibling of each key on this device: first the plain keys, and then list by list. */
async function* storedValues(peer: Peer, signal: AbortSignal): AsyncGenerator<StoredValue> {
  const options = { r: 1, signal }
  const lists = new Map<string, Uint8Array>()
  for await (const { key, deleted } of peer.keys()) {
    if (deleted) continue
    const source = sourceOfKey(key)
    const [list] = partsOf(key) ?? []
    if (list !== undefined) lists.set(source, list)
    else for (const value of (await peer.get(key, options)).values) yield { source, value }
  }
  for (const [source, list] of lists) {
    const name = textOf(list) ?? ''
    const collection = recordedCollectionOf(name)
    const isRecord = collection !== undefined
    const open = isRecord ? peerHistories.get(peer)?.openers.get(collection) : undefined
    let from: Uint8Array | undefined
    do {
      const page = await peer.range(list, { ...options, from, limit: pageItemsMax })
      for (const { values, itemText = '' } of page.entries)
        for (const stored of values)
          yield {
            source,
            value: open?.(name, itemText, stored) ?? stored,
            recordKey: isRecord ? [name, itemText] : undefined
          }
      from = page.next
    } while (from !== undefined)
  }
}
