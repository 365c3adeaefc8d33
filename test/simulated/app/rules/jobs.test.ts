/** Machines that each store and each run the back end share hooks and schedules, and lose one. */
import { expect, test } from 'vitest'
import { declaredIn } from '../../../../src/app/jobs/declarations.ts'
import { ChangeCapture } from '../../../../src/app/jobs/change-capture.ts'
import { Worker } from '../../../../src/app/jobs/worker.ts'
import { checkedRules } from '../../../../src/app/model/rules.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { number, type BackgroundOptions, type Peer } from '../../../../src/entry/server.ts'
import { collectionsOf, defineModel, historyOf } from '../../../../src/entry/teams.ts'
import { pause } from '../../../../src/store/support/pause.ts'
import { captureWrites } from '../../../../src/app/runtime/write-check.ts'
import { Stage, type Process } from './stage.ts'
import { limitOf } from './storage-limit.ts'

const declared = defineModel({
  collections: { meters: { of: number(), history: true } },
  public: { meters: 'read' }
})
const metersOf = (peer: Peer) => collectionsOf(peer, declared).everyone.meters
const ids = ['a', 'b', 'c', 'd', 'e', 'f']
const minuteMs = 60_000

async function machinesWith(
  count: number,
  optionsOf: (process: Process) => BackgroundOptions<typeof declared>,
  changesMax?: number
) {
  const stage = new Stage({ seed: 'jobs', partitions: 8 })
  const model = checkedRules(declared).model ?? expect.unreachable()
  const workers: Worker[] = []
  const serve = (process: Process): Worker => {
    const work = declaredIn(optionsOf(process), declared)
    captureWrites(process.peer, new ChangeCapture(process.peer, model, new Set(work.hooks.keys())))
    const nowMs = (): number => process.environment.wallMs()
    const worker = new Worker({
      changesMax,
      ...process,
      ...work,
      model,
      nowMs,
      counts: undefined,
      app: {} as never,
      onError() {}
    })
    workers.push(worker)
    return worker
  }
  const add = (): PeerId => stage.addBackEnd(serve, {})
  const machines = Array.from({ length: count }, add)
  await stage.cluster.comeUp()
  return {
    cluster: stage.cluster,
    workers,
    add,
    machine: (at: number) => machines[at % count] as PeerId
  }
}

test.each([3, 5])(
  'of %i machines with wrong clocks one is lost, and each change is told in order',
  async count => {
    const told = new Map(ids.map(id => [id, [] as unknown[]]))
    const { cluster, machine } = await machinesWith(count, ({ environment }) => ({
      onChange: {
        async meters({ id, after }) {
          await pause(environment, 2000, new AbortController().signal)
          if (told.get(id)?.at(-1) !== after) told.get(id)?.push(after)
        }
      }
    }))
    cluster.peer(machine(1)).clock.wallSkewMs += 20_000
    const values = [0, 1, 2, 3, 4, 5]
    for (const value of values)
      await cluster.ask(machine(value), peer =>
        Promise.all(ids.map(id => metersOf(peer).put(id, value)))
      )
    cluster.crash(machine(5))
    await cluster.run(minuteMs)
    for (const id of ids) {
      const lines = await cluster.ask(machine(1), peer => historyOf(metersOf(peer), id).lines())
      expect([told.get(id), lines.map(({ after }) => after).toReversed()]).toEqual([values, values])
    }
  }
)

test.each([1, 3])('%i machines keep few changes in memory, and tell all in order', async count => {
  const told = new Map(Array.from({ length: 20 }, (_, at) => [`${at}`, [] as unknown[]]))
  let isDown = true
  const meters = ({ id, after }: { id: string; after: unknown }): void => {
    if (isDown) throw new Error('The webhook is down.')
    if (told.get(id)?.at(-1) !== after) told.get(id)?.push(after)
  }
  const { cluster, machine, workers } = await machinesWith(
    count,
    () => ({ onChange: { meters } }),
    8
  )
  const put = (value: number) =>
    cluster.ask(machine(0), peer =>
      Promise.all([...told.keys()].map(id => metersOf(peer).put(id, value)))
    )
  for (const value of [0, 1, 2]) await put(value)
  await cluster.run(5000)
  // Of 60. A change brings the earlier ones of its entry along, also past the bound.
  for (const worker of workers) expect(worker.metrics()['jobs.waiting']).toBeLessThanOrEqual(16)
  isDown = false
  await cluster.runUntil(() => [...told.values()].flat().length >= 8, minuteMs)
  await put(3)
  if (count > 1) cluster.crash(machine(1))
  await cluster.runUntil(() => [...told.values()].every(values => values.length >= 4), 2 * minuteMs)
  for (const [id, values] of told) {
    const lines = await cluster.ask(machine(0), peer => historyOf(metersOf(peer), id).lines())
    expect([values, lines.map(({ after }) => after).toReversed()]).toEqual([
      [0, 1, 2, 3],
      [0, 1, 2, 3]
    ])
  }
})

test('a machine that comes begins no call that another is still making', async () => {
  const begun: string[] = []
  const { cluster, machine, add } = await machinesWith(1, ({ environment, name }) => ({
    onChange: {
      meters({ id, after }) {
        begun.push(`${id}${after} ${name}`)
        return pause(environment, 30_000, new AbortController().signal)
      }
    }
  }))
  for (const value of [1, 2])
    await cluster.ask(machine(0), peer => Promise.all(ids.map(id => metersOf(peer).put(id, value))))
  await cluster.runUntil(() => begun.length === ids.length, minuteMs)
  for (let added = 0; added < 2; added++) add()
  await cluster.run(2 * minuteMs)
  expect(begun.map(call => call.slice(0, 2)).sort()).toEqual(
    ids.flatMap(id => [`${id}1`, `${id}2`])
  )
  expect(new Set(begun.map(call => call.slice(2))).size).toBeGreaterThan(1)
})

test('each scheduled run happens once on three machines, and the last missed one is made up', async () => {
  const runs: { readonly minute: number; readonly by: PeerId }[] = []
  const { cluster, machine } = await machinesWith(3, ({ name }) => ({
    jobs: {
      tick: {
        schedule: '* * * * *',
        run: (_, { dueAt }) => runs.push({ minute: dueAt / minuteMs, by: name })
      }
    }
  }))
  const afterRun = async (count: number): Promise<PeerId> => {
    await cluster.runUntil(() => runs.length >= count, 3 * minuteMs)
    await cluster.run(5000)
    return runs.at(-1)?.by as PeerId
  }
  const cutOff = await afterRun(1)
  cluster.network.isolate(cutOff, true)
  await afterRun(2)
  cluster.network.reconnect(cutOff)
  await afterRun(3)
  for (const at of [0, 1, 2]) cluster.crash(machine(at))
  await cluster.run(5 * minuteMs)
  for (const at of [0, 1, 2]) cluster.start(machine(at))
  cluster.crash(await afterRun(4))
  await afterRun(5)
  expect(runs.map(({ minute }) => minute - (runs[0]?.minute ?? 0))).toEqual([0, 1, 2, 7, 8])
})

test('on a full server, a delete gets a line without its values, and its call', async () => {
  const told: unknown[] = []
  const { cluster, machine } = await machinesWith(1, () => ({
    onChange: { meters: ({ after }) => told.push(after) }
  }))
  await cluster.ask(machine(0), peer => metersOf(peer).put('a', 1))
  await cluster.run(10_000)
  const { storage } = cluster.peer(machine(0))
  storage.limit = limitOf(storage, storage.status().bytes)
  // Its record expires, and must not take it into the reserve of deletes.
  await expect(cluster.ask(machine(0), peer => metersOf(peer).put('b', 1))).rejects.toMatchObject({
    code: 'ERR_QUOTA'
  })
  await cluster.ask(machine(0), peer => metersOf(peer).delete('a'))
  await cluster.run(10_000)
  const [line] = await cluster.ask(machine(0), peer => historyOf(metersOf(peer), 'a').lines())
  expect([line, told]).toMatchObject([{ type: 'deleted', lacksValues: true }, [1, undefined]])
})

test('a call that outlasts its minute is not made again, and its late success counts', async () => {
  let calls = 0
  const { cluster, machine, workers } = await machinesWith(1, ({ environment }) => ({
    onChange: {
      async meters() {
        calls += 1
        await pause(environment, 2.5 * minuteMs, new AbortController().signal)
      }
    }
  }))
  await cluster.ask(machine(0), peer => metersOf(peer).put('a', 1))
  await cluster.run(4 * minuteMs)
  expect(calls).toBe(1)
  expect(workers[0]?.metrics()).toMatchObject({ 'jobs.waiting': 0 })
})
