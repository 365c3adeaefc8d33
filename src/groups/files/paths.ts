/**
 * Converts between a file's name at a relay, `HASH-BYTES`, and the path in the reference that an
 * entry stores, `group/BYTES/HASH`. Neither names the group's link, so a reference stays valid when
 * the link is replaced.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { fileName, isFileName } from '../../relay-formats/album.ts'

export function pathOfName(name: string): string {
  const [hash, bytes] = name.split('-')
  return `group/${bytes}/${hash}`
}

export function nameOfPath(path: string): string {
  const [, bytes, hash = ''] = path.split('/')
  const name = fileName(hash, Number(bytes))
  if (isFileName(name) && pathOfName(name) === path) return name
  throw new StoreError('ERR_VALUE_TYPE', "This is no reference that a group's files have returned.")
}
