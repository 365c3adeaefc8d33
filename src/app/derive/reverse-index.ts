/**
 * The reverse index of a materialized view: maps each input entry (*source*) to the output lists
 * (*scopes*) that have a row for it. When a task is reassigned from Ada to Ben, it no longer names
 * Ada, so only this index tells that her list has a row to delete.
 *
 * An index entry is an observed-remove set of scopes: a write removes only the scopes that it has
 * read, and concurrent values are united. Its key is the id that the source's rows have (`rowId`).
 *
 * The index must list every row, so back ends take their steps in a fixed order. To add, they first
 * create the row, and then add its scope. To remove, they first read the index entry, then look for
 * the row, and then write the entry with the context of that read. Say that one back end finds no
 * row in Ada's list, while another creates that row and adds her scope. The first one has not read
 * that addition, so its removal leaves her scope in the index.
 */
import { keyBytesMax } from '../../dynamo/core/limits.ts'
import type { CodecCollection } from '../../store/api/collections.ts'
import { utf8Bytes } from '../../store/support/text.ts'
import type { FollowedLists } from './followed-lists.ts'
import { indexEntriesOf } from './index-entries.ts'
import { hasCode, type Lifetime } from './lifetime.ts'
import type { Range, Reads } from './reads.ts'
import { hasTargetScopes, ownList, type SourcePath, type View } from './view.ts'

export interface IndexEntry {
  /** The scopes that may have the row. */
  readonly scopes: readonly string[]
  /** Writes new scopes over those that were read. It is missing if the index was not read. */
  readonly replace?: (scopes: readonly string[]) => Promise<unknown>
}

/**
 * The longest row id that the index takes. The other 48 bytes of a key are for the name of the
 * list.
 */
const idBytesMax = keyBytesMax - 48

export const fitsIndex = (rowId: string): boolean => utf8Bytes(rowId) <= idBytesMax

export class ReverseIndex {
  readonly #view: View
  readonly #reads: Reads
  readonly #lists: FollowedLists
  readonly #entries: CodecCollection<readonly string[]>
  /**
   * True if the back end's ticket covers only the app's lists. It then has no index, and looks into
   * every scope instead.
   */
  #isForbidden = false

  constructor({ peer }: Lifetime, view: View, reads: Reads, lists: FollowedLists) {
    this.#view = view
    this.#reads = reads
    this.#lists = lists
    this.#entries = indexEntriesOf(peer, view.into.list)
  }

  /**
   * Returns the scopes that may have rows of these sources, if that is known without the index.
   * Returns `undefined` if the index must be read.
   */
  scopesWithoutIndex(path: SourcePath | undefined): readonly string[] | undefined {
    // A view without scopes has only one output list.
    if (!hasTargetScopes(this.#view)) return [ownList]
    // Each row lies in the scope of its source, which is the first part of the source's path.
    if (this.#view.keepsScope === true) return path?.slice(0, 1) ?? []
    return this.#isForbidden ? this.#allScopes() : undefined
  }

  async get(rowId: string, path: SourcePath | undefined): Promise<IndexEntry> {
    const known = this.scopesWithoutIndex(path)
    if (known !== undefined || !fitsIndex(rowId)) return { scopes: known ?? this.#allScopes() }
    const entries = this.#entries
    const record = await this.#reads.record([entries.list, rowId]).catch(this.#catchForbidden)
    if (record === undefined) return { scopes: this.#allScopes() }
    const { value = [], error } = entries.decode(rowId, record.siblings)
    return {
      scopes: error === undefined ? value : this.#allScopes(),
      replace: scopes =>
        (scopes.length === 0
          ? entries.delete(rowId, record.context)
          : entries.put(rowId, record.context, scopes)
        ).catch(this.#catchForbidden)
    }
  }

  /** Pages of scopes by row id. They end early if the index turns out to be forbidden. */
  async *pages(range: Range): AsyncGenerator<ReadonlyMap<string, unknown>> {
    try {
      yield* this.#reads.pages(this.#entries, range)
    } catch (error) {
      this.#catchForbidden(error)
    }
  }

  #allScopes(): readonly string[] {
    return [...this.#lists.targets.keys()]
  }

  readonly #catchForbidden = (error: unknown): undefined => {
    if (!hasCode(error, /^ERR_FORBIDDEN/)) throw error
    this.#isForbidden = true
  }
}
