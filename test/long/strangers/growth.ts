/**
 * The resource use of a peer process before and after the attack. Strangers must not be able to
 * make it grow.
 */
import { readdir, readFile } from 'node:fs/promises'
import type { PeerProcess } from '../../setup/processes/peer-process.ts'

export const mebibyte: number = 1024 * 1024
const pageBytes = 4096

export interface Footprint {
  readonly heapBytes: number
  readonly residentBytes: number
  readonly files: number
  readonly timers: number
  readonly logLines: number
}

export async function footprint(peer: PeerProcess, logFile: string): Promise<Footprint> {
  const { heapBytes, residentBytes = 0 } = await peer.memory()
  return {
    heapBytes,
    residentBytes,
    files: (await readdir(`/proc/${peer.pid}/fd`)).length,
    timers: (await peer.resources()).filter(name => name === 'Timeout').length,
    logLines: (await readFile(logFile, 'utf8')).split('\n').length
  }
}

/** The number of warning kinds times the rate limit of each. */
const logLinesPerMinuteMax = 60

/** All memory of the process now. */
export async function residentBytes({ pid }: PeerProcess): Promise<number> {
  const statm = await readFile(`/proc/${pid}/statm`, 'utf8')
  return Number(statm.split(' ')[1]) * pageBytes
}

/** What has grown more than honest work explains. */
export function growth(before: Footprint, after: Footprint, minutes: number): readonly string[] {
  const lines = after.logLines - before.logLines
  return [
    ...(after.heapBytes > before.heapBytes * 1.5 + 24 * mebibyte
      ? [`memory in use: ${told(before)} to ${told(after)}`]
      : []),
    ...(after.files > before.files + 10 ? [`open files: ${before.files} to ${after.files}`] : []),
    ...(after.timers > before.timers + 20 ? [`timers: ${before.timers} to ${after.timers}`] : []),
    ...(lines > logLinesPerMinuteMax * Math.max(minutes, 1)
      ? [`${lines} lines of log in ${minutes.toFixed(1)} minutes`]
      : [])
  ]
}

export function told({ heapBytes, residentBytes, files, timers, logLines }: Footprint): string {
  const size = `${(heapBytes / mebibyte).toFixed(1)} MiB in use, ${(residentBytes / mebibyte).toFixed(0)} MiB resident`
  return `${size}, ${files} files, ${timers} timers, ${logLines} log lines`
}
