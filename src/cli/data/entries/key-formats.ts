/**
 * Looks up in the app's model how a key's value is decoded and edited (`entry-format.ts`). The
 * lookup is cached for each list, since an import or an undo goes through many keys.
 */
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
import { documentOf } from '../../../dynamo/core/document-log.ts'
import type { CollectionOptions } from '../../../store/api/collections.ts'
import { readableValues } from '../../../store/peer/operations/readable-values.ts'
import type { Model } from '../model/model.ts'
import {
  EntryFormat,
  entryNameOf,
  valuesOf,
  type Siblings,
  type ClusterNames
} from './entry-format.ts'

const listsMax = 1024

export class KeyFormats {
  readonly clusterNames: ClusterNames
  readonly #model: Model | undefined
  /** `null` is cached for a list that the model does not declare. */
  readonly #options = new RecentMap<string, CollectionOptions<unknown> | null>(listsMax)

  constructor(model: Model | undefined, clusterNames: ClusterNames) {
    this.#model = model
    this.clusterNames = clusterNames
  }

  optionsOf(list: string): CollectionOptions<unknown> | undefined {
    if (this.#options.get(list) === undefined)
      this.#options.set(list, this.#model?.optionsOf(list) ?? null)
    return this.#options.get(list) ?? undefined
  }

  /** `undefined` for a key that the model does not declare. */
  of(key: Uint8Array): EntryFormat | undefined {
    // The edits of a shared Yjs document are stored as items of a list. They are not entries of a
    // collection, so they have no format.
    const isInDocumentLog = documentOf(key) !== undefined
    const name = isInDocumentLog ? undefined : entryNameOf(key)
    if (name === undefined) return undefined
    const [list] = name
    const options = this.optionsOf(list)
    return options && new EntryFormat(options, this.clusterNames, name)
  }

  /**
   * The value for people to read, or `undefined` if there is none. If the model cannot decode it,
   * its type is guessed from the bytes, and concurrent values come as an array.
   */
  shown(key: Uint8Array, siblings: Siblings, format = this.of(key)): unknown {
    const read = format?.read(siblings)
    if (read?.value !== undefined) return read.value
    const values = readableValues(valuesOf(siblings)).map(({ kind, value }) =>
      value instanceof Uint8Array
        ? `(${value.length}${kind === 'encrypted' ? ' encrypted' : ''} bytes)`
        : value
    )
    return values.length > 1 ? values : values[0]
  }
}
