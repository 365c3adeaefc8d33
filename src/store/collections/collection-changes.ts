/**
 * Decodes the pages of a collection's feed. An entry that cannot be read stops no other, and is not
 * taken for a deleted one.
 */
import type { CollectionChanges, ListChanges } from '../api/changes.ts'
import { mapped } from '../runtime/mapped.ts'
import type { Formats } from './formats.ts'

export function collectionChanges<Value>(
  pages: AsyncIterable<ListChanges>,
  formats: Formats<Value>
): AsyncIterable<CollectionChanges<Value>> {
  return mapped(pages, page => {
    const read = page.changes.flatMap(({ itemText: id, siblings }) =>
      id === undefined ? [] : [{ id, ...formats(id).read(siblings) }]
    )
    return {
      ...page,
      changes: read.flatMap(({ id, value, error }) =>
        value === undefined && error !== undefined ? [] : [{ id, value }]
      ),
      unreadable: read.flatMap(({ id, error }) => (error === undefined ? [] : [{ id, error }]))
    }
  })
}
