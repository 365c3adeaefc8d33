/**
 * What the routes of the *console*, the web page of `dynamesh browse`, work with: access to the
 * cluster, and the app's model if `--model` names one.
 */
import { isAddressList } from '../../dynamo/core/forwarding-address.ts'
import { decodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import { toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import { keyText } from '../../store/support/escape.ts'
import type { Access } from '../access/access.ts'
import { EntryFormat, entryNameOf, type ClusterNames } from '../data/entries/entry-format.ts'
import type { Model } from '../data/model/model.ts'
import type { Named } from './questions.ts'

export interface Store extends ClusterNames {
  readonly access: Access
  readonly model: Model | undefined
}

/**
 * Returns what decodes and edits the key's value, or `undefined` for a key that is no entry of the
 * model's collections.
 */
export function formatOf(store: Store, key: Uint8Array): EntryFormat | undefined {
  const name = entryNameOf(key)
  if (name === undefined) return undefined
  const [list] = name
  const options = isInternal(list) ? undefined : store.model?.optionsOf(list)
  return options && new EntryFormat(options, store, name)
}

/** A key as the page shows it: its list and its id as text, and its bytes in base64url. */
export function named(key: Uint8Array): Named {
  const [list, item = key] = partsOf(key) ?? []
  const textOf = (bytes: Uint8Array): string => decodeUtf8(bytes) ?? keyText(bytes)
  return { key: toBase64Url(key), list: list && textOf(list), id: textOf(item) }
}

/**
 * True for a list or key that the library keeps for itself: those of actions, sessions and teams,
 * which begin with `@`, the lists with the edits of Yjs documents, and the lists with the
 * forwarding addresses of moved entries.
 */
export const isInternal = (name: string): boolean =>
  /^@|:@yjs([.#]\w+)?$/.test(name) || isAddressList(name)
