/**
 * The paths of an album's objects in the bucket. An *album* holds one group's files at a relay, and
 * its *record* says which files those are (`record.ts`).
 *
 * A write or a delete that has timed out can still take effect later. If objects were overwritten,
 * such a late write could bring an old record back. So no object is ever changed, and each new
 * object has a higher *stamp*, which is a unique id in its path.
 */
import { bytesOfName, hashedChunkBytes } from '../../relay-formats/album.ts'
import type { Usage } from './quotas.ts'

/**
 * The first digits that an album's id can have. Each digit has its own folder of heads (`Head`).
 */
export const shards = '0123456789abcdef'

export const headsPrefix = (id: string): string => `files/albums/${id.charAt(0)}/`
export const dataPrefix = (id: string): string => `files/data/${id}/`
/** Holds the pieces of unfinished uploads that do not fill a chunk yet. */
export const partsPrefix = (id: string): string => `files/parts/${id}/`

/**
 * The fields in the name of a *head*, which is an object with one version of an album's record. The
 * head with the highest stamp is the current one. Its name also has the album's size and its
 * *payer*, the address whose quota it counts against, so a listing of the bucket is enough to add
 * up the quotas.
 */
export interface Head extends Usage {
  readonly id: string
  readonly stamp: string
}

export const headPath = ({ id, stamp, payer, bytes }: Head): string =>
  `${headsPrefix(id)}${id}.${stamp}.${payer}.${bytes}`

/** Returns the heads among the listed objects, oldest first. */
export function headsIn(objects: readonly { readonly name: string }[]): Head[] {
  const paths = objects.map(({ name }) => name).sort()
  return paths.flatMap(path => {
    const match = /\/([\da-f]{64})\.([\da-f]{20})\.([\da-f]+)\.(\d+)$/.exec(path)
    const [, id = '', stamp = '', payer = '', bytes] = match ?? []
    return match === null ? [] : [{ id, stamp, payer, bytes: Number(bytes) }]
  })
}

/**
 * Returns the path of one of an album's data objects. `kind` is the index of a chunk of a file, or
 * one of two words. `'base'` is a snapshot of a large record's entries, so that the head needs to
 * hold only the changes since. `'statement'` is the members' last list of needed files.
 */
export const dataPath = (id: string, stamp: string, kind: number | 'base' | 'statement'): string =>
  `${dataPrefix(id)}${stamp}.${kind}`

/** Returns the stamp in the path of an object below `dataPrefix` or `partsPrefix`. */
export const stampOfPath = (path: string): string =>
  path.slice(path.lastIndexOf('/') + 1, path.lastIndexOf('.'))

export const chunkCountOf = (name: string): number =>
  Math.ceil(bytesOfName(name) / hashedChunkBytes)

export const chunkBytesOf = (name: string, index: number): number =>
  Math.min(bytesOfName(name) - index * hashedChunkBytes, hashedChunkBytes)

export const chunkPaths = (id: string, stamp: string, name: string): string[] =>
  Array.from({ length: chunkCountOf(name) }, (_, index) => dataPath(id, stamp, index))
