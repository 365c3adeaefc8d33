/**
 * Detects whether an app has wrapped the calls of a file storage in functions of its own.
 *
 * A storage has a few plain calls, such as `read` and `upload.write`, and further ones in
 * `extended`, for example to copy a file or to resume an upload. Say that an app wraps
 * `upload.write`, so that a virus scanner sees each file, and builds its storage as `{ ...original,
 * upload }`. That storage still has the original `extended`, and a file that went through those
 * calls would bypass the scanner.
 *
 * So the original plain calls are registered here. Before the server uses a call of `extended`, it
 * asks whether the matching plain call is still the original. If it is not, the server does the
 * work in a way that passes through the app's wrapper.
 */
import type { FileStorage } from './file-storage.ts'

/**
 * The set of original calls is global. Next.js loads the package several times, so one copy of this
 * file may register a storage, and another may be asked about it.
 */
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

/** Lets the library's own `wrapper` count as original if the `call` that it wraps does. */
export function standingFor<Call extends object>(call: Call, wrapper: Call): Call {
  if (plainCalls.has(call)) plainCalls.add(wrapper)
  return wrapper
}

export const wraps = (storage: FileStorage, call: 'has' | 'read' | 'deleteGroup'): boolean =>
  !plainCalls.has(storage[call])

export const wrapsUpload = (storage: Pick<FileStorage, 'upload'>): boolean =>
  !plainCalls.has(uploadOf(storage))
