/**
 * Starts the clusters' thread and tells the script when it has ended: the script waits without an event loop and would hear of it too late.
 */
import { writeSync } from 'node:fs'
import { inspect } from 'node:util'
import { Worker, workerData } from 'node:worker_threads'
import type { ThreadData } from './cluster-thread.ts'
import { tellEnd } from './channel.ts'
import { siblingFile } from './sibling-file.ts'

const data = workerData as ThreadData
const thread = new Worker(siblingFile('cluster-thread'), { workerData: data, transferList: [data.door], execArgv: [] })
thread.on('error', error => void writeSync(process.stderr.fd, `${inspect(error)}\n`))
thread.on('exit', () => tellEnd(data.signals))
