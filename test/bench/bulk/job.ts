/** One row of the benchmark `bulk`: its data, and the timing of its steps. */
import { randomBytes } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { Session } from 'node:inspector/promises'
import { join } from 'node:path'

export interface Job {
  readonly way: 'library' | 'app' | 'group' | 'http' | 'cli'
  readonly entries: number
  readonly bytes: number
  readonly lists: number
  readonly folder: string
  readonly profiles: string | undefined
}

type Step = 'write' | 'read' | 'clear'
export type Result = Partial<Record<Step, number>> & { readonly peakMegabytes: number }

export const job = JSON.parse(process.argv[2] ?? '{}') as Job
export const costsUs: Partial<Record<Step, number>> = {}
export const scopes = Array.from({ length: job.lists }, (_, list) => `list${list}`)

/** The entries, dealt out over the lists. Their notes do not compress. */
export function* rows() {
  for (let amount = 0; amount < job.entries; amount++) {
    const random = randomBytes(((job.bytes - 60) * 3) / 4)
    const value = { title: `Item ${amount}`, note: random.toString('base64'), amount, done: false }
    yield { scope: scopes[amount % job.lists] as string, id: crypto.randomUUID(), value }
  }
}

/** The CPU time of this process, and of the commands that it has run to their end. */
function cpuUs(): number {
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ')[1]?.split(' ') ?? []
  const { user, system } = process.cpuUsage()
  return user + system + (Number(fields[13]) + Number(fields[14])) * 10_000
}

/** Times a step, which resolves to the number of entries that it has handled. */
export async function timed(step: Step, work: () => Promise<number>): Promise<void> {
  const session = job.profiles === undefined ? undefined : new Session()
  session?.connect()
  await session?.post('Profiler.enable')
  await session?.post('Profiler.start')
  const beforeUs = cpuUs()
  const handled = await work()
  costsUs[step] = (cpuUs() - beforeUs) / job.entries
  if (handled !== job.entries) throw new Error(`${step} has met ${handled} of ${job.entries}`)
  if (session === undefined) return
  const { profile } = await session.post('Profiler.stop')
  const name = [job.way, job.lists, job.bytes, job.entries, step].join('-')
  writeFileSync(join(job.profiles ?? '', `${name}.cpuprofile`), JSON.stringify(profile))
}
