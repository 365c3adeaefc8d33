/** A user is judged for her own change, and not for what her write carries from others. */
import { expect, test } from 'vitest'
import { counter, map, number, record, set, text, type ValueOf } from '../../../src/entry/public.ts'
import { defineModel } from '../../../src/entry/teams.ts'
import { prng } from '../../../src/dynamo/core/prng.ts'
import { sample } from '../../setup/sample.ts'
import { checkedFirm } from './checked-firm.ts'

const fields = {
  address: text(),
  tags: set(),
  notes: text(),
  ticked: set(),
  hours: counter(),
  parts: map(record({ used: counter(), price: number() }))
}
const job = record(fields)
type Job = ValueOf<typeof job>
const boss = { jobs: 'write', members: 'manage' } as const
const roles = {
  boss,
  technician: { jobs: { edit: ['notes', 'ticked', 'hours', 'parts'] } },
  dispatcher: { jobs: { add: ['address'], edit: ['tags'] } }
} as const
const model = defineModel({ collections: { jobs: { of: job } }, roles })
const first: Job = { address: 'Elm 1', tags: ['gas'], notes: '', ticked: [], hours: 0, parts: {} }

async function firmWithJob() {
  const firm = await checkedFirm<Job>(model)
  await firm.office.put(first)
  const ada = await firm.device('boss')
  const [ben, cleo] = [await firm.device('technician'), await firm.device('technician')]
  return { ...firm, ada, ben, cleo, restore: firm.backUp() }
}

const ticking = (point: string) => (old: Job) => ({
  ticked: old.ticked.includes(point)
    ? old.ticked.filter(each => each !== point)
    : [...old.ticked, point],
  hours: old.hours + 1
})

test('each of two technicians who took turns gets the own edits back, without the other', async () => {
  const { office, ben, cleo, restore } = await firmWithJob()
  for (const [at, point] of ['a', 'b', 'c', 'd'].entries())
    await (at % 2 ? cleo : ben).edit(ticking(point))
  await restore()
  await ben.comeBack()
  expect(await office.read()).toMatchObject({ ticked: ['a', 'c'], hours: 2 })
  await cleo.comeBack()
  expect(await office.read()).toMatchObject({ ticked: ['a', 'b', 'c', 'd'], hours: 4 })
  expect([await ben.unsent(), await cleo.unsent()]).toEqual([[], []])
})

test("a rebased count counts once, although it comes again inside a teammate's write", async () => {
  const { office, ada, ben, restore } = await firmWithJob()
  await ada.edit(() => ({ address: 'Oak 2' }))
  await ben.edit(() => ({ hours: 3, parts: { pipe: { used: 2, price: 0 } } }))
  await ada.edit(old => ({ hours: old.hours + 1 }))
  await restore()
  await ben.comeBack()
  expect(await office.read()).toMatchObject({ address: 'Elm 1', hours: 3 })
  await ben.edit(old => ({ hours: old.hours + 10 }))
  await ada.comeBack()
  expect(await office.read()).toMatchObject({
    address: 'Oak 2',
    hours: 14,
    parts: { pipe: { used: 2 } }
  })
})

test('a lost tick that was removed does not come back, and holds nothing else up', async () => {
  const { cluster, office, ben, cleo, restore } = await firmWithJob()
  await cleo.edit(ticking('a'))
  await ben.edit(old => ({ ...ticking('a')(old), notes: 'Not yet' }))
  await restore()
  await ben.comeBack()
  expect(await office.read()).toMatchObject({ notes: 'Not yet', hours: 1 })
  await cluster.stop(ben.id)
  await cleo.comeBack()
  await ben.comeBack()
  expect(await office.read()).toMatchObject({ ticked: [], hours: 2 })
  expect(await ben.unsent()).toEqual([])
})

test('a lost delete also takes away the rebased edit that it had seen', async () => {
  const { office, ada, ben, restore } = await firmWithJob()
  await ada.edit(() => ({ address: 'Oak 2' }))
  await ben.edit(ticking('a'))
  await ada.ask(jobs => jobs.delete('1'))
  await restore()
  for (const device of [ben, ada]) await device.comeBack()
  expect(await office.read()).toBeUndefined()
})

test('a key that was removed and added again does not get its lost count back', async () => {
  const { office, ben, cleo, restore } = await firmWithJob()
  await cleo.edit(() => ({ parts: { pipe: { used: 5, price: 0 } } }))
  await ben.edit(() => ({ parts: {} }))
  await ben.edit(() => ({ parts: { pipe: { used: 1, price: 0 } } }))
  await restore()
  for (const device of [ben, cleo]) await device.comeBack()
  expect(await office.read()).toMatchObject({ parts: { pipe: { used: 1 } } })
})

test('an edit of a new job is not put onto the deleted job with the same id', async () => {
  const { office, ada, ben, restore } = await firmWithJob()
  const second = { ...first, address: 'Oak 2', tags: [] }
  await ada.ask(jobs => jobs.delete('1'))
  await ada.put(second)
  await ben.edit(() => ({ hours: 1 }))
  await restore()
  for (const device of [ben, ada]) await device.comeBack()
  expect(await office.read()).toEqual({ ...second, hours: 1 })
})

test('the correction of a lost count waits for that count', async () => {
  const { office, ben, cleo, restore } = await firmWithJob()
  await cleo.edit(() => ({ hours: 8 }))
  await ben.edit(() => ({ hours: 6 }))
  await restore()
  await ben.comeBack()
  expect(await office.read()).toMatchObject({ hours: 0 })
  await cleo.comeBack()
  expect(await office.read()).toMatchObject({ hours: 6 })
})

test('notes come back after more ticks than a spare copy remembers', async () => {
  const { office, ada, ben, restore } = await firmWithJob()
  const ticked = Array.from({ length: 600 }, (_, at) => String(1000 + at))
  await ada.edit(() => ({ address: 'Oak 2' }))
  for (const change of [{ notes: 'Valve' }, { ticked }, { hours: 1 }]) await ben.edit(() => change)
  await restore()
  await ben.comeBack()
  expect(await office.read()).toEqual({ ...first, notes: 'Valve', ticked, hours: 1 })
})

test('a dispatcher adds her lost job again, without the notes of its technician', async () => {
  const firm = await checkedFirm<Job>(model)
  const [dora, ben, restore] = [
    await firm.device('dispatcher'),
    await firm.device('technician'),
    firm.backUp()
  ]
  await dora.put(first)
  await ben.edit(() => ({ notes: 'Valve' }))
  await dora.edit(() => ({ tags: ['urgent'] }))
  await restore()
  for (const device of [ben, dora]) await device.comeBack()
  expect(await firm.office.read()).toEqual({ ...first, notes: 'Valve', tags: ['urgent'] })
})

test('an edit arrives without the lost expiry that it carries', async () => {
  const { cluster, office, ada, ben, restore } = await firmWithJob()
  const expiresAt = Math.floor(cluster.peer(ada.id).clock.wallMs()) + 86_400_000
  await ada.ask(jobs => jobs.update('1', old => old, { expiresAt }))
  await ben.edit(() => ({ notes: 'Valve' }))
  await restore()
  await ben.comeBack()
  expect(await office.read()).toMatchObject({ notes: 'Valve' })
})

test('an offline edit counts after a delete that was undone', async () => {
  const { cluster, office, ada, ben } = await firmWithJob()
  await ben.read()
  await ben.offline(async () => {
    await ada.ask(jobs => jobs.delete('1'))
    await ada.put(first)
    await cluster.run(1000)
    await ben.edit(() => ({ notes: 'Valve', hours: 2 }))
  })
  expect(await office.read()).toEqual({ ...first, notes: 'Valve', hours: 2 })
})

test('an offline edit counts if another page has put the deleted job back', async () => {
  const { cluster, office, ada, ben } = await firmWithJob()
  await ben.read()
  await ben.offline(async () => {
    await ada.ask(jobs => jobs.delete('1'))
    await office.put(first)
    await cluster.run(1000)
    await ben.edit(() => ({ notes: 'Valve', hours: 2 }))
  })
  expect(await office.read()).toEqual({ ...first, notes: 'Valve', hours: 2 })
})

test('an offline edit counts if the job was put back, and has been edited since', async () => {
  const { cluster, office, ada, ben } = await firmWithJob()
  await ben.read()
  await ben.offline(async () => {
    await ada.ask(jobs => jobs.delete('1'))
    await ada.put(first)
    await ada.edit(() => ({ address: 'Oak 2', tags: [] }))
    await cluster.run(1000)
    await ben.edit(() => ({ notes: 'Valve' }))
  })
  expect(await office.read()).toEqual({ ...first, address: 'Oak 2', tags: [], notes: 'Valve' })
})

test.each([{ address: 'Oak 2' }, { tags: [] }])(
  'an offline edit is refused if its id now has another job, with %o',
  async difference => {
    const { cluster, office, ada, ben } = await firmWithJob()
    const second = { ...first, ...difference }
    await ben.read()
    await ben.offline(async () => {
      await ben.edit(() => ({ notes: 'Valve', hours: 2 }))
      await cluster.run(1000)
      await ada.ask(jobs => jobs.delete('1'))
      await ada.put(second)
    })
    expect([await office.read(), await ben.unsent()]).toEqual([second, ['refused']])
  }
)

test.each([
  ['technician', 'online'],
  ['boss', 'online'],
  ['boss', 'offline']
])('the offline edit of a %s outlasts a later delete that is undone %s', async (role, where) => {
  const { cluster, office, ada, device } = await firmWithJob()
  const old = { ...first, ticked: ['a'], hours: 1, parts: { pipe: { used: 1, price: 2 } } }
  const change = { notes: 'Valve', ticked: ['b'], hours: 3, parts: { pipe: { used: 2, price: 5 } } }
  await ada.put(old)
  const ben = await device(role)
  await ben.read()
  const undo = async () => {
    await ada.ask(jobs => jobs.delete('1'))
    await ada.put(old)
  }
  await ben.offline(async () => {
    await ben.edit(() => change)
    await cluster.run(1000)
    await (where === 'online' ? undo() : ada.offline(undo))
  })
  expect([await office.read(), await ben.unsent()]).toEqual([{ ...old, ...change }, []])
})

test('a put after the undo wins over an earlier offline edit, as any put does', async () => {
  const { cluster, office, ada, ben } = await firmWithJob()
  await ben.read()
  await ben.offline(async () => {
    await ben.edit(() => ({ notes: 'Valve' }))
    await cluster.run(1000)
    await ada.ask(jobs => jobs.delete('1'))
    await ada.put(first)
    await ada.put(first)
  })
  expect(await office.read()).toEqual(first)
})

test("yesterday's page saves the whole form, and is judged by the fields that it has changed", async () => {
  const firm = await firmWithJob()
  const yesterday = defineModel({
    collections: { jobs: { of: job } },
    roles: { boss, technician: { jobs: 'write' } }
  })
  const ben = await firm.device('technician', yesterday)
  await ben.put({ ...first, notes: 'Online' })
  await ben.offline(async () => {
    await ben.put({ ...first, notes: 'Offline' })
    await ben.edit(ticking('a'))
  })
  const saved = { ...first, notes: 'Offline', ticked: ['a'], hours: 1 }
  expect([await firm.office.read(), await ben.read()]).toEqual([saved, saved])

  // No rebase drops a change of his own in silence.
  await expect(ben.put({ ...saved, tags: [] })).rejects.toMatchObject({ code: 'ERR_REJECTED' })
  await ben.offline(async () => {
    await ben.edit(() => ({ address: 'Oak 2' }))
    await ben.edit(() => ({ notes: 'Moved' }))
  })
  expect([await firm.office.read(), await ben.unsent()]).toEqual([saved, ['refused']])
})

test.each(['old page first', 'new page first'])(
  'edits of two versions come back: %s',
  async order => {
    const upgrade = (old: Job) => ({ ...old, hours: old.hours * 60 })
    const next = defineModel({ collections: { jobs: { of: job, version: 2, upgrade } }, roles })
    const firm = await checkedFirm<Job>(next)
    const [ada, ben] = [await firm.device('boss', model), await firm.device('technician', model)]
    const cleo = await firm.device('technician')
    await ada.put({ ...first, hours: 1 })
    const restore = firm.backUp()
    await ada.edit(() => ({ address: 'Oak 2' }))
    await ben.edit(ticking('a'))
    await cleo.edit(ticking('b'))
    await restore()
    for (const device of order === 'old page first' ? [ben, cleo] : [cleo, ben])
      await device.comeBack()
    expect(await firm.office.read()).toEqual({ ...first, ticked: ['a', 'b'], hours: 121 })
    await ada.comeBack()
    expect(await firm.office.read()).toMatchObject({ address: 'Oak 2', hours: 121 })
  }
)

const seeds = Array.from({ length: sample(100) }, (_, at) => at)
test.each(seeds)(
  'any edits come back as they were, in any order of the devices: %i',
  async seed => {
    const random = prng(`rebasing ${seed}`)
    const pick = <Item>(items: readonly Item[]) => items[random.below(items.length)] as Item
    const firm = await firmWithJob()
    const { ada, ben, cleo, office } = firm
    const changes = [
      (old: Job) => ticking(pick(['a', 'b']))(old),
      () => ({ notes: pick(['', 'x', 'y']) }),
      ({ parts }: Job) => {
        const name = pick(['pipe', 'valve'])
        const part = { used: (parts[name]?.used ?? 0) + 1, price: random.below(3) }
        return { parts: { ...parts, [name]: part } }
      },
      ({ parts: { pipe: _removed, ...parts } }: Job) => ({ parts })
    ]
    const work = async (edits: number) => {
      for (let edit = 0; edit < edits; edit++) {
        const [device, change] = [pick([ada, ben, cleo, ben, cleo]), pick(changes)]
        await firm.cluster.run(1000)
        const old = (await device.read()) as Job
        const changed = { ...change(old), ...(device === ada && { address: `Elm ${edit}` }) }
        await (random.below(4) === 0
          ? device.put({ ...old, ...changed })
          : device.edit(() => changed))
      }
    }
    for (let round = 0; round < 2; round++) {
      // A feed names fewer earlier writes than a read.
      if (seed % 2 === 1) for (const device of [ada, ben, cleo]) await device.watch()
      await work(random.below(4))
      const restore = firm.backUp()
      await work(2 + random.below(10))
      const whole = { ...((await office.read()) as Job) }
      await restore()
      for (const away = [ada, ben, cleo]; away.length > 0;) {
        const [device] = away.splice(random.below(away.length), 1) as [typeof ada]
        await device.comeBack(0)
        if (seed % 2 === 1) await device.watch()
        await firm.cluster.run(pick([0, 3000, 25_000]))
        // Work goes on while others are still away.
        const hours = random.below(2)
        whole.hours += hours
        await device.edit(old => ({ hours: old.hours + hours }))
      }
      await firm.cluster.run(70_000)
      for (const device of [office, ada, ben, cleo]) expect(await device.read()).toEqual(whole)
      for (const device of [ada, ben, cleo]) expect(await device.unsent()).toEqual([])
    }
  }
)

/** Ben ticks 'a' and then 'b' offline, as two steps. Meanwhile the office has locked 'a'. */
async function firmWithRefusedSteps() {
  const mayTick = ({
    before = first,
    after = first
  }: Record<'before' | 'after', Job | undefined>) =>
    after.ticked.length <= before.ticked.length + 1 &&
    !(before.tags.includes('locked') && after.ticked.includes('a'))
  const technician = { jobs: { edit: ['ticked', 'hours'], if: mayTick } } as const
  const firm = await checkedFirm<Job>(
    defineModel({ collections: { jobs: { of: job } }, roles: { boss, technician } })
  )
  await firm.office.put(first)
  const ben = await firm.device('technician')
  await ben.read()
  await ben.ask(async (_, peer) => void peer.refused())
  await ben.offline(async () => {
    for (const point of ['a', 'b']) await ben.edit(ticking(point))
    await firm.office.edit(() => ({ tags: ['locked'] }))
  })
  expect(await ben.unsent()).toEqual(['refused', 'refused'])
  const decide = async (at: number, decision: 'retry' | 'discard') => {
    await ben.ask(async (_, peer) => peer.refused().snapshot()[at]?.[decision]())
    await firm.cluster.run(30_000)
  }
  return { office: firm.office, ben, decide }
}

test('a refused step still counts if the step after it is retried first', async () => {
  const { office, ben, decide } = await firmWithRefusedSteps()
  await decide(1, 'retry')
  await office.edit(() => ({ tags: [] }))
  await decide(0, 'retry')
  await decide(0, 'retry')
  expect(await ben.unsent()).toEqual([])
  expect(await office.read()).toMatchObject({ ticked: ['a', 'b'], hours: 2 })
})

test('a step arrives alone once the refused step before it is discarded', async () => {
  const { office, ben, decide } = await firmWithRefusedSteps()
  await decide(0, 'discard')
  await decide(0, 'retry')
  expect(await ben.unsent()).toEqual([])
  expect(await office.read()).toMatchObject({ ticked: ['b'] })
})

test('a refused tick still counts after a new edit of the same job', async () => {
  const { office, ben, decide } = await firmWithRefusedSteps()
  await ben.edit(ticking('c'))
  await office.edit(() => ({ tags: [] }))
  await decide(0, 'retry')
  await decide(0, 'retry')
  expect(await office.read()).toMatchObject({ ticked: ['a', 'b', 'c'], hours: 3 })
})
