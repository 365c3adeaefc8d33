/**
 * Keeps `dynamesh put` from writing raw bytes where the app expects one of the library's own
 * formats (an `AppKind`): a collection's entry, an encrypted entry, or the manifest of a Yjs
 * document. `dynamesh get` shows an entry as JSON, so it is tempting to put edited JSON back, which
 * the app could not read.
 *
 * The expected format is that of the key's stored values. A new item of a list has none, so the
 * list's first items stand in for them. The check is best effort: a failed read lets the write
 * pass.
 */
import { listIn } from '../../../dynamo/core/document-manifest.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { logOf } from '../../../dynamo/core/log-name.ts'
import { partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import type { GetOptions, GetResult } from '../../../store/api/requests.ts'
import { readableValues } from '../../../store/peer/operations/readable-values.ts'
import { keyText } from '../../../store/support/escape.ts'
import type { Access } from '../../access/access.ts'
import type { Terminal } from '../../shell/terminal/terminal.ts'
import { valuesOf } from './entry-format.ts'

const kindDescriptions = {
  entry: 'an entry of a collection',
  encrypted: 'an entry of an encrypted collection',
  document: 'a shared document'
} as const

/** The kinds of values that only the library can write. */
export type AppKind = keyof typeof kindDescriptions

/**
 * The timeout of the guard's reads. A put with a context works even while the key's owners are
 * away. The reads may then time out, and should not hold that put up for long.
 */
const readTimeoutMs = 2000
const sampledItemsMax = 8

/** Recognises a value's format from its bytes. A plain value gives `undefined`. */
export function appKindOf(value: Uint8Array): AppKind | undefined {
  const kind = readableValues([value])[0]?.kind
  if (kind === 'entry' || kind === 'encrypted') return kind
  // The value under a Yjs document's key is its *manifest*, which lists the document's *editions*,
  // the random ids that it got each time it was begun. So bytes count as a manifest if they parse
  // as a list of at least one edition.
  const editions = listIn(value)?.counted ?? []
  return editions.length > 0 ? 'document' : undefined
}

/** If `value` would replace stored values of another kind, returns that kind in words. */
export function kindCorruptedBy(
  value: Uint8Array,
  stored: readonly Uint8Array[]
): string | undefined {
  const kind = stored.map(appKindOf).find(storedKind => storedKind !== undefined)
  if (kind === undefined || kind === appKindOf(value)) return undefined
  return kindDescriptions[kind]
}

/**
 * Throws `ERR_USAGE` if the value would corrupt the key. `knownState` is the key's state, if the caller
 * has just read it.
 */
export async function mustNotCorrupt(
  access: Access,
  key: Uint8Array,
  value: Uint8Array,
  knownState: GetResult | undefined,
  terminal: Terminal
): Promise<void> {
  const options = { r: 1, timeoutMs: readTimeoutMs, signal: terminal.interrupted }
  const state = knownState ?? (await access.get(key, options).catch(ignoreStoreError))
  if (state === undefined) return
  const stored = state.values
  const [list] = partsOf(key) ?? []
  const isNewItem = stored.length === 0 && list !== undefined
  const examples = isNewItem ? await sampleValuesOf(access, list, options) : stored
  // If any sampled item is a plain value, the list is no collection, and raw bytes may go into it.
  if (isNewItem && examples.some(example => appKindOf(example) === undefined)) return
  const expected = kindCorruptedBy(value, examples)
  if (expected === undefined) return
  // Any bytes may look like a manifest by chance, but only a real document has a log of edits.
  const isDocument = expected === kindDescriptions.document
  if (isDocument && (await sampleValuesOf(access, logOf(key), options)).length === 0) return
  const advice = isDocument ? 'Edit it in the app' : "To edit it, add the app's --model FILE"
  throw new StoreError(
    'ERR_USAGE',
    `${keyText(key)} ${isNewItem ? 'would be' : 'is'} ${expected}, and the app could not read these bytes. Nothing was written. ${advice}. To write the bytes all the same, add --raw.`
  )
}

/** The values of a list's first few items, as far as they can be read. */
async function sampleValuesOf(
  access: Access,
  list: Uint8Array,
  options: GetOptions
): Promise<readonly Uint8Array[]> {
  const values: Uint8Array[] = []
  try {
    for await (const { items } of access.range(list, { ...options, limit: sampledItemsMax }))
      values.push(...items.flatMap(({ siblings }) => valuesOf(siblings)))
  } catch (error) {
    ignoreStoreError(error)
  }
  return values
}

/** Ignores a failed read. The write itself will say whether it can be made. */
function ignoreStoreError(error: unknown): undefined {
  if (!isStoreError(error)) throw error
  return undefined
}
