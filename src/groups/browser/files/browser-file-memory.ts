/**
 * Stores a group's `FileMemory` in IndexedDB: the names of the files whose references this device
 * has seen (`groups/files/file-memory.ts`). It can have thousands of names, so it has a database of
 * its own, which listing the groups does not read.
 */
import { resultOf } from '../../../adapters/indexeddb/requests.ts'
import type { ChangeMemory, FileMemory } from '../../files/file-memory.ts'
import { writing } from '../device/record-database.ts'

const store = 'memory'
/**
 * The key of the only row. A later format can simply take another key, and start empty. The memory
 * is a device's evidence that a file's reference has gone, and a file that is in doubt stays
 * (`groups/files/kept-files.ts`). So a lost memory only makes the group keep more files.
 */
const id = 'format 1'

export function memoryIn(database: string): ChangeMemory {
  return change =>
    writing(database, store, async transaction => {
      const rows = transaction.objectStore(store)
      const row = (await resultOf(rows.get(id))) as { readonly memory: FileMemory } | undefined
      const memory = change(row?.memory)
      if (JSON.stringify(memory) !== JSON.stringify(row?.memory)) rows.put({ id, memory })
      return memory
    })
}

export async function deleteMemory(database: string): Promise<void> {
  await resultOf(indexedDB.deleteDatabase(database))
}
