/**
 * Detects an app's decorators around a storage. An app may wrap the plain calls of a storage, say
 * so that `upload.write` lets a scanner see each file. A spread, a prototype or a proxy brings
 * `extended` along, whose calls would bypass the wrapper. So the handler takes those fast paths
 * only while the storage has its original calls.
 */
import type { FileStorage } from './file-storage.ts'

/** Next.js loads the package several times, so the storage may be of another copy than the handler. */
const plainCallsKey = Symbol.for('dynamesh.plain-storage-calls')
const plainCalls = ((globalThis as { [plainCallsKey]?: WeakSet<object> })[plainCallsKey] ??=
  new WeakSet())

const uploadOf = ({ upload }: Pick<FileStorage, 'upload'>): object =>
  'sign' in upload ? upload.sign : upload.write

/** Registers the calls of a storage that has just been made. */
export function registerOriginal(storage: FileStorage): FileStorage {
  plainCalls.add(storage.has).add(storage.read).add(storage.deleteGroup).add(uploadOf(storage))
  return storage
}

export const wraps = (storage: FileStorage, call: 'has' | 'read' | 'deleteGroup'): boolean =>
  !plainCalls.has(storage[call])

export const wrapsUpload = (storage: Pick<FileStorage, 'upload'>): boolean =>
  !plainCalls.has(uploadOf(storage))
