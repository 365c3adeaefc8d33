/** A storage that passes its calls on to another, except for those that a test replaces. */
import type { Storage } from '../../../src/dynamo/ports/storage.ts'

export function changedStorage(storage: Storage, changes: Partial<Storage>): Storage {
  return {
    open: () => storage.open(),
    close: () => storage.close(),
    read: keys => storage.read(keys),
    write: batch => storage.write(batch),
    scan: range => storage.scan(range),
    status: () => storage.status(),
    ...changes
  }
}
