/** Under a model, an edit follows its entry within the team, and is refused between teams. */
import { expect, test } from 'vitest'
import { addressListOf } from '../../../src/dynamo/core/forwarding-address.ts'
import {
  counter,
  moveEntry,
  readableValues,
  record,
  resolveConflicts,
  text
} from '../../../src/entry/public.ts'
import { defineModel } from '../../../src/entry/teams.ts'
import { checkedFirm } from './checked-firm.ts'

const of = record({ notes: text(), visits: counter() })
const job = { notes: 'Boiler', visits: 1 }
const isNotBilled = ({ before }: { before: typeof job | undefined }) =>
  before?.notes !== 'Billed' || 'The job has been billed.'
const roles = {
  boss: { jobs: 'write', members: 'manage' },
  technician: { jobs: { add: true, edit: true, delete: true } },
  apprentice: { jobs: { add: true, edit: true } },
  helper: { jobs: { edit: true } },
  contractor: { jobs: { add: true, edit: true, delete: true, if: isNotBilled } }
} as const
const model = defineModel({ collections: { jobs: { of } }, roles })

async function withJob(role: keyof typeof roles) {
  const firm = await checkedFirm<typeof job>(model)
  const [ada, ben] = [await firm.device('boss'), await firm.device(role)]
  await ada.put(job)
  await ben.watch()
  await ben.read()
  return { ...firm, ada, ben, visit: () => ben.edit(old => ({ visits: old.visits + 1 })) }
}

test.each(['technician', 'apprentice', 'contractor', 'helper'] as const)(
  'the edit of a(n) %s follows',
  async role => {
    const { cluster, office, ada, ben, visit } = await withJob(role)
    await ben.offline(async () => {
      await visit()
      await ada.ask(jobs => moveEntry(jobs, '1', { to: jobs.in('done') }))
    })
    await cluster.run(5000)
    expect(await office.read()).toBeUndefined()
    const { value } = await office.ask(jobs => jobs.in('done').get('1'))
    expect(value).toEqual({ ...job, visits: 2 })
    expect(await ben.unsent()).not.toContain('refused')
  }
)

test('an edit that a rule forbids at the destination is handed back', async () => {
  const [notes, reason] = ['Billed', 'The job has been billed.']
  const { office, ada, ben, visit } = await withJob('contractor')
  const refused = await ben.ask(async (_, peer) => peer.refused())
  refused.subscribe(() => undefined)
  await ben.offline(async () => {
    await visit()
    await ada.ask(jobs =>
      moveEntry(jobs, '1', { to: jobs.in('done'), change: old => ({ ...old, notes }) })
    )
  })
  expect(await office.read()).toBeUndefined()
  expect((await office.ask(jobs => jobs.in('done').get('1'))).value).toEqual({ ...job, notes })
  expect(refused.snapshot().map(({ error }) => error.message)).toEqual([
    expect.stringContaining(reason)
  ])
  expect(readableValues(refused.snapshot()[0]?.values ?? [])).toMatchObject([
    { value: { ...job, visits: 2 } }
  ])
})

test('a refused move after an edit lists all three writes, and none stays unsent', async () => {
  const { office, ada, ben, visit } = await withJob('contractor')
  await ben.offline(async () => {
    await visit()
    await ben.ask(jobs => moveEntry(jobs, '1', { to: jobs.in('done') }))
    await ada.ask(jobs =>
      moveEntry(jobs, '1', { to: jobs.in('done'), change: old => ({ ...old, notes: 'Billed' }) })
    )
  })
  expect(await ben.unsent()).toEqual(['refused', 'refused', 'refused'])
  await ben.ask((_, peer) => peer.sent())
  expect((await office.ask(jobs => jobs.in('done').get('1'))).value?.notes).toBe('Billed')
})

test.each([1, 2])('an edit follows after %i undone deletes', async times => {
  const { office, ada, ben } = await withJob('technician')
  await ben.offline(async () => {
    await ada.ask(jobs => moveEntry(jobs, '1', { to: jobs.in('done') }))
    for (let time = 0; time < times; time++) {
      await ben.ask(jobs => jobs.delete('1'))
      await ben.put(job)
    }
    await ben.edit(() => ({ notes: 'Roof' }))
  })
  expect(await ben.unsent()).toEqual([])
  expect(await office.read()).toBeUndefined()
  const { value, conflicts } = await office.ask(jobs => jobs.in('done').get('1'))
  expect([value, conflicts]).toEqual([{ ...job, notes: 'Roof' }, undefined])
})

test.each(['before', 'after'])(
  'a dismissal revives no moved job, whose delete arrives %s it',
  async when => {
    const { cluster, office, ada, ben } = await withJob('technician')
    await ben.offline(async () => {
      await ben.edit(() => ({ notes: 'Roof' }))
      await ada.edit(() => ({ notes: 'Sink' }))
    })
    const { conflicts } = await ben.ask(jobs => jobs.get('1'))
    expect(conflicts?.notes).toHaveLength(1)
    await ben.offline(async () => {
      await ben.ask(jobs => resolveConflicts(jobs, '1', conflicts?.notes))
      await ada.ask(jobs => moveEntry(jobs, '1', { to: jobs.in('done') }))
      if (when === 'after') cluster.network.isolate(ada.id, true)
      await ada.ask(jobs => jobs.in('done').delete('1'))
    })
    cluster.network.reconnect(ada.id)
    await cluster.run(60_000)
    expect(await office.read()).toBeUndefined()
    expect((await office.ask(jobs => jobs.in('done').get('1'))).value).toBeUndefined()
    expect([await ada.unsent(), await ben.unsent()]).toEqual([[], []])
  }
)

test('an edit of a job that has gone to another team is refused, and a new job is not', async () => {
  const { office, ben, visit } = await withJob('technician')
  const cleo = await withJob('technician')
  await ben.offline(async () => {
    await visit()
    await office.ask((jobs, peer) =>
      moveEntry(jobs, '1', { to: peer.collection('jobs', { of }).in('other') })
    )
  })
  expect(await office.read()).toBeUndefined()
  expect(await ben.unsent()).toEqual(['refused'])

  const stranger = await cleo.device('technician')
  await stranger.offline(async () => {
    await stranger.put({ notes: 'Roof', visits: 0 })
    await cleo.office.ask((jobs, peer) =>
      moveEntry(jobs, '1', { to: peer.collection('jobs', { of }).in('other') })
    )
  })
  expect(await cleo.office.read()).toEqual({ notes: 'Roof', visits: 0 })
})

test('a forwarding address needs the right to delete, and an expiry', async () => {
  const { ada, ben } = await withJob('apprentice')
  const key = [addressListOf('jobs:firm'), '1'] as const
  const expiresAt = Date.UTC(2200, 0)
  const rejected = { code: 'ERR_REJECTED' }
  await expect(
    ben.ask((_, peer) => peer.put(key, null, '[]', { expiresAt }))
  ).rejects.toMatchObject(rejected)
  await expect(ada.ask((_, peer) => peer.put(key, null, '[]'))).rejects.toMatchObject(rejected)
})
