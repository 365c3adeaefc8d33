/** One run of a home-care app, in a process of its own. It prints what it has used, as JSON. */
import { join } from 'node:path'
import { performance } from 'node:perf_hooks'
import { setTimeout as pause } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import type * as Public from '../../../src/entry/nodejs.ts'
import type * as Server from '../../../src/entry/server.ts'
import type * as Teams from '../../../src/entry/teams.ts'

export interface Run {
  /** The folder of a built package. */
  readonly build: string
  readonly data: string
  readonly task: 'fill' | 'derive' | 'start'
  readonly visits: number
  /** Every so many visits have a row. */
  readonly every: number
  readonly derived: 'none' | 'without a version' | 'with a version'
}

export interface Usage {
  readonly cpuMs: number
  readonly peakMb: number
  readonly heapMb: number
  /** From the start of the process until a new visit has its row. */
  readonly readyMs: number
  readonly readyCpuMs: number
}

const run = JSON.parse(process.argv[2] ?? '') as Run
const load = async <Entry>(name: string): Promise<Entry> =>
  (await import(pathToFileURL(join(run.build, 'dist', 'entry', `${name}.js`)).href)) as Entry
const { flag, record, text } = await load<typeof Public>('nodejs')
const { startServer } = await load<typeof Server>('server')
const { collectionsOf, defineModel } = await load<typeof Teams>('teams')

const carers = Array.from({ length: 20 }, (_, at) => `carer${at}`)
const visit = record({ carer: text(), client: text(), notes: text(), done: flag() })
const model = defineModel({
  collections: { visits: { of: visit }, rota: { of: visit } },
  roles: { boss: { visits: 'write', members: 'manage' }, carer: {} },
  private: { rota: 'read' }
})
let lastCallMs = 0
const rota = {
  from: 'visits' as const,
  rows: (value: Public.ValueOf<typeof visit>) => {
    lastCallMs = performance.now()
    return value.done ? [] : [{ user: value.carer, value }]
  },
  ...(run.derived === 'with a version' && { version: 1 })
}
const mesh = await startServer({
  cluster: 'care',
  data: run.data,
  model,
  login: () => undefined,
  derived: run.derived === 'none' ? {} : { rota }
})
const collections = collectionsOf(mesh.peer, model)
const { visits } = collections.team('firm')
const cpuMs = (): number => (process.cpuUsage().user + process.cpuUsage().system) / 1000
let heapBytes = 0
setInterval(() => (heapBytes = Math.max(heapBytes, process.memoryUsage().heapUsed)), 200)

async function fill(): Promise<void> {
  await mesh.teams.found('ada', 'Care', { id: 'firm' })
  for (const carer of carers) await mesh.teams.add('firm', carer, 'carer')
  let next = 0
  const write = async (): Promise<void> => {
    for (let at = next++; at < run.visits; at = next++) {
      const value = {
        carer: `carer${Math.floor(at / run.every) % carers.length}`,
        client: `Client ${at % 500}`,
        notes: `Visit ${at}: all is well, and the medication was taken.`,
        done: at % run.every !== 0
      }
      // The disk of a busy machine can stall for longer than the default.
      await visits.put(String(at).padStart(8, '0'), value, { timeoutMs: 60_000 })
    }
  }
  await Promise.all(Array.from({ length: 128 }, write))
}

async function addVisit(): Promise<void> {
  const notes = String(Date.now())
  await visits.put('today', { carer: 'ada', client: '', notes, done: false })
  if (run.derived === 'none') return
  const list = collections.user('ada').rota
  const shown = () => list.get('firm:today').catch(() => undefined)
  while ((await shown())?.value?.notes !== notes) await pause(100)
}

/** A throttled scan rests for five seconds at most, so this also counts all background work. */
async function untilIdle(): Promise<void> {
  for (let isBusy = true; isBusy;) {
    const before = performance.eventLoopUtilization()
    await pause(6000)
    const { utilization } = performance.eventLoopUtilization(before)
    isBusy = utilization > 0.25 || performance.now() - lastCallMs < 5900
  }
}

if (run.task === 'fill') await fill()
else await addVisit()
const ready = { readyMs: performance.now(), readyCpuMs: cpuMs() }
await untilIdle()
const peakMb = process.resourceUsage().maxRSS / 1024
const usage: Usage = { ...ready, cpuMs: cpuMs(), peakMb, heapMb: heapBytes / 2 ** 20 }
if (run.task === 'derive') {
  let rows = 0
  for (const carer of carers) rows += (await collections.user(carer).rota.keys()).length
  if (rows !== Math.ceil(run.visits / run.every)) throw new Error(`There are ${rows} rows.`)
}
await mesh.stop()
console.log(JSON.stringify(usage))
process.exit(0)
