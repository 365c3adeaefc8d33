/**
 * Chooses how many table files LevelDB keeps open. It maps each open table into memory, and by
 * default it keeps 1,000 tables of 2 MB open. So the resident memory of a server would grow with
 * its data, far past the size of a small machine, and a supervisor that watches its memory would
 * restart the server.
 */
import process from 'node:process'
import type { OpenOptions } from 'classic-level'

/**
 * Node.js sets its heap limit to half of the memory of a small machine or container. So a heap
 * limit up to this size indicates that memory is short.
 */
const smallHeapBytesMax = 512 * 1024 * 1024
/** The least that LevelDB allows: 64 tables of 1 MB, and ten other files. */
const fewest = { maxOpenFiles: 74, maxFileSize: 1024 * 1024 } as const

/**
 * Returns the options for LevelDB. A read from a table that is closed takes longer, so a larger
 * machine keeps LevelDB's defaults.
 */
export function openTables(): OpenOptions {
  // Bun has no V8, so the heap limit that it reports says nothing about the machine.
  if ('bun' in process.versions) return {}
  const heapBytes = process.getBuiltinModule('node:v8').getHeapStatistics().heap_size_limit
  return heapBytes <= smallHeapBytesMax ? fewest : {}
}
