/** History records in their writes' commits, with several machines, crashes and a rolling deploy. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { historyRecordsOf } from '../../../../src/app/history/stored.ts'
import { declaredIn } from '../../../../src/app/jobs/declarations.ts'
import { ChangeCapture } from '../../../../src/app/jobs/change-capture.ts'
import { Worker } from '../../../../src/app/jobs/worker.ts'
import { checkedRules } from '../../../../src/app/model/rules.ts'
import { captureWrites } from '../../../../src/app/runtime/write-check.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { record, register, text, type Peer } from '../../../../src/entry/server.ts'
import { collectionsOf, defineModel, historyOf } from '../../../../src/entry/teams.ts'
import { hooksOf } from '../../../../src/store/extension/hooks.ts'
import { writingAs } from '../../../../src/store/extension/write-author.ts'
import { Stage, type Process } from './stage.ts'

const access = { public: { orders: 'read' } } as const
const older = defineModel({
  collections: { orders: { of: record({ notes: text() }), history: true } },
  ...access
})
const newer = defineModel({
  collections: { orders: { of: record({ notes: text(), due: text() }), history: true } },
  ...access
})
const groups = ['a', 'b', 'c', 'd', 'e', 'f']
const ordersOf = (peer: Peer, group: string) => collectionsOf(peer, newer).everyone.orders.in(group)

async function machinesOf(count: number, onChange = {}, first: object = newer, next = newer) {
  const stage = new Stage({ seed: 'history', partitions: 8 })
  const { cluster } = stage
  const deployed = new Set<PeerId>()
  function serve(process: Process): Worker {
    const declared = deployed.has(process.name) ? next : (first as typeof newer)
    const model = checkedRules(declared).model ?? expect.unreachable()
    const work = declaredIn({ onChange }, declared)
    captureWrites(process.peer, new ChangeCapture(process.peer, model, new Set(work.hooks.keys())))
    const nowMs = (): number => process.environment.wallMs()
    const unused = { counts: undefined, app: {} as never, onError() {} }
    return new Worker({ ...process, ...work, ...unused, model, nowMs })
  }
  const machines = Array.from({ length: count }, () => stage.addBackEnd(serve, {}))
  await cluster.comeUp()
  const machine = (index: number) => machines[index % count] as PeerId
  const inEachGroup = <Result>(
    index: number,
    work: (orders: ReturnType<typeof ordersOf>) => Promise<Result>
  ) => cluster.ask(machine(index), peer => Promise.all(groups.map(id => work(ordersOf(peer, id)))))
  return {
    stage,
    cluster,
    machine,
    edit: (index: number, changed: object) =>
      inEachGroup(index, orders =>
        writingAs({ via: 'page', user: 'ben' }, () =>
          orders.update('boiler', old => ({ notes: '', due: '', ...old, ...changed }))
        )
      ),
    async deploy(index: number) {
      cluster.crash(machine(index))
      deployed.add(machine(index))
      cluster.start(machine(index))
      await cluster.run(20_000)
    },
    /** Without the record that has added the entry. */
    async expectEdits(wanted: readonly object[]) {
      await cluster.run(30_000)
      const all = await inEachGroup(0, orders => historyOf(orders, 'boiler').lines())
      const edits = all.map(lines =>
        lines
          .toReversed()
          .slice(1)
          .map(({ after }) => after)
      )
      expect(edits).toEqual(groups.map(() => wanted))
    }
  }
}

test.each([1, 3, 5])(
  'on %i machines a burst is one record, until a pause or an edit',
  async count => {
    const { cluster, edit, expectEdits, deploy } = await machinesOf(count)
    for (const notes of ['', 'G', 'Ga', 'Gas']) await edit(0, { notes })
    await cluster.run(6000)
    for (const notes of ['Gas s', 'Gas sm']) await edit(0, { notes })
    await edit(1, { due: 'May' })
    for (const notes of ['Gas sme', 'Gas smell']) await edit(0, { notes })
    await deploy(0)
    await expectEdits([
      { notes: 'Gas' },
      { notes: 'Gas sm' },
      { due: 'May' },
      { notes: 'Gas smell' }
    ])
  }
)

test.each([3, 5])('on %i machines with wrong clocks, records keep their order', async count => {
  const { cluster, machine, edit, expectEdits } = await machinesOf(count)
  await edit(0, {})
  cluster.peer(machine(1)).clock.wallSkewMs += 20_000
  const edits = Array.from({ length: 8 }, (_, index) => ({ notes: `${index}` }))
  for (const [index, changed] of edits.entries()) await edit(index, changed)
  await expectEdits(edits)
})

test('a write that two servers have each taken is shown once', async () => {
  const { stage, cluster, machine } = await machinesOf(3)
  const writer = stage.addBackEnd(() => {})
  await cluster.comeUp()
  const put = (notes: string) =>
    cluster.ask(writer, peer => ordersOf(peer, 'a').put('boiler', { notes, due: '' }))
  await put('open')
  await cluster.run(2000)
  // The first server that takes the write can tell nobody of it.
  let first: PeerId | undefined
  const servers = [0, 1, 2].map(machine)
  for (const server of servers) {
    const capture = await cluster.ask(
      server,
      async peer => hooksOf(peer).capture ?? expect.unreachable()
    )
    const companionsOf = capture.companionsOf.bind(capture)
    capture.companionsOf = write => {
      if (first === undefined) cluster.network.isolate((first = server), true)
      return companionsOf(write)
    }
  }
  await put('paid')
  await cluster.run(10_000)
  cluster.network.reconnect(first ?? expect.unreachable())
  await cluster.run(30_000)
  const stored = await cluster.ask(writer, peer => historyRecordsOf(peer, 'orders:a').keys())
  const lines = await cluster.ask(writer, peer => historyOf(ordersOf(peer, 'a'), 'boiler').lines())
  expect([stored.length, lines.map(({ after }) => after?.notes)]).toEqual([3, ['paid', 'open']])
})

test.each([3, 5])('of %i machines, the old ones leave a new field to a new one', async count => {
  const called = new Set<string>()
  const orders = ({ list, after }: { list: string; after: { due?: string } }): void => {
    if (after.due === 'May') called.add(list)
  }
  const { cluster, edit, deploy, expectEdits } = await machinesOf(count, { orders }, older)
  await deploy(0)
  for (const due of ['', 'May']) await edit(0, { due })
  await cluster.run(10_000)
  for (let index = 1; index < count; index++) await deploy(index)
  await expectEdits([{ due: 'May' }])
  expect(called.size).toBe(groups.length)
})

test('a back end that writes a field outside its own model waits for no deploy', async () => {
  let calls = 0
  const { cluster, edit } = await machinesOf(1, { orders: () => (calls += 1) }, older)
  await edit(0, { notes: 'Gas', due: 'May' })
  await cluster.run(10_000)
  expect(calls).toBe(groups.length)
})

function modelWithMonths(revision: number, ...months: string[]) {
  const of = record({ notes: text(), due: register<string>('', z.enum(['', ...months])) })
  return defineModel({ revision, collections: { orders: { of, history: true } }, ...access })
}

test('old machines leave a change to or from a new value of a field to a new machine', async () => {
  const calls = new Set<string>()
  type Call = { list: string } & Partial<Record<'before' | 'after', { due: string }>>
  const orders = ({ list, before, after }: Call) =>
    before && calls.add(`${list} ${before.due} ${after?.due}`)
  const models = [modelWithMonths(1, 'May'), modelWithMonths(2, 'May', 'June')] as const
  const { cluster, edit, deploy, expectEdits } = await machinesOf(5, { orders }, ...models)
  await deploy(0)
  for (const due of ['May', 'June', 'May']) {
    await edit(0, { due })
    await cluster.run(6000)
  }
  for (const index of [1, 2, 3, 4]) await deploy(index)
  await expectEdits([{ due: 'June' }, { due: 'May' }])
  expect(calls).toEqual(
    new Set(groups.flatMap(id => [`orders:${id} May June`, `orders:${id} June May`]))
  )
})

test('old machines leave a change to a new value to a new one, also without a revision', async () => {
  const calls = new Set<string>()
  type Call = { list: string; after?: { due: string } }
  const orders = ({ list, after }: Call) => after?.due === 'June' && calls.add(list)
  const models = [modelWithMonths(1, 'May'), modelWithMonths(1, 'May', 'June')] as const
  const { cluster, edit, deploy, expectEdits } = await machinesOf(5, { orders }, ...models)
  await deploy(0)
  for (const due of ['May', 'June']) {
    await edit(0, { due })
    await cluster.run(6000)
  }
  for (const index of [1, 2, 3, 4]) await deploy(index)
  await expectEdits([{ due: 'June' }])
  expect(calls.size).toBe(groups.length)
})

test('old machines leave a value that their codec cannot read to a new one', async () => {
  const modelOf = (...months: string[]) => {
    const order = z.object({ notes: z.string(), due: z.enum(months) })
    const codec = {
      encode: (value: unknown) => new TextEncoder().encode(JSON.stringify(value)),
      decode: (bytes: Uint8Array) => order.parse(JSON.parse(new TextDecoder().decode(bytes)))
    }
    return defineModel({ collections: { orders: { codec, merge: 'last-write-wins' } }, ...access })
  }
  const calls: unknown[] = []
  const orders = ({ after }: { after?: { due: string } }) => calls.push(after?.due)
  const next = modelOf('May', 'June')
  const machines = await machinesOf(3, { orders }, modelOf('May'), next as never)
  await machines.deploy(0)
  await machines.cluster.ask(machines.machine(0), async peer => {
    for (const id of groups)
      await collectionsOf(peer, next).everyone.orders.put(id, null, { notes: '', due: 'June' })
  })
  await machines.cluster.run(6000)
  for (const index of [1, 2]) await machines.deploy(index)
  await machines.cluster.run(30_000)
  expect(calls).toEqual(groups.map(() => 'June'))
})

test('a value that the latest model has dropped waits for no deploy', async () => {
  let calls = 0
  const models = [modelWithMonths(1, 'May', 'June'), modelWithMonths(2, 'May')] as const
  const { cluster, edit, deploy } = await machinesOf(1, { orders: () => (calls += 1) }, ...models)
  await edit(0, { due: 'June' })
  await cluster.run(10_000)
  await deploy(0)
  await edit(0, { due: 'May' })
  await cluster.run(10_000)
  expect(calls).toBe(2 * groups.length)
})

test.each([1, 10_000])('a history is read with a limit of %i', async limit => {
  const { cluster, machine, edit } = await machinesOf(1)
  for (const due of ['', 'May']) await edit(0, { due })
  await cluster.run(10_000)
  const read = (peer: Peer) => historyOf(ordersOf(peer, 'a'), 'boiler', { limit }).lines()
  expect(await cluster.ask(machine(0), read)).toHaveLength(Math.min(limit, 2))
})
