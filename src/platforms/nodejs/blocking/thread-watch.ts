/**
 * Starts the clusters' thread and tells the script when it has ended: the script waits without an
 * event loop and would hear of it too late.
 */
import { writeSync } from 'node:fs'
import { inspect } from 'node:util'
import { Worker, workerData } from 'node:worker_threads'
import type { ThreadData } from './cluster-thread.ts'
import { tellEnd, tellWatched } from './channel.ts'
import { siblingFile } from './sibling-file.ts'

/**
 * `process.stderr` of a worker has no descriptor, and writes through the event loop of the script,
 * which stands still.
 */
const standardError = 2

const data = workerData as ThreadData
// Whatever ends this thread, the script must be woken.
process.on('exit', () => tellEnd(data.signals))
tellWatched(data.signals)
const thread = new Worker(siblingFile('cluster-thread'), {
  workerData: data,
  transferList: [data.door],
  execArgv: []
})
thread.on('error', error => void writeSync(standardError, `${inspect(error)}\n`))
thread.on('exit', () => tellEnd(data.signals))
