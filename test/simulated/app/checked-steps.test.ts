/** Edits that a role's `if` allows one by one all arrive, also if it forbids them as one write. */
import { expect, test } from 'vitest'
import { counter, json, record, text, type CodecCollection } from '../../../src/entry/public.ts'
import { collectionsOf, defineModel } from '../../../src/entry/teams.ts'
import { checkedFirm } from './checked-firm.ts'

interface Report {
  readonly notes: string
  readonly status: string
  readonly visits: number
}
const draft: Report = { notes: '', status: 'draft', visits: 0 }
const next: Record<string, string[]> = {
  none: ['draft'],
  draft: ['draft', 'review', 'none'],
  review: ['draft', 'final']
}
const rule = ({ before, after }: Record<'before' | 'after', Report | undefined>) =>
  (next[before?.status ?? 'none'] ?? []).includes(after?.status ?? 'none') &&
  (after?.visits ?? 0) - (before?.visits ?? 0) <= 1
const roles = {
  boss: { jobs: 'write', members: 'manage' },
  technician: { jobs: { add: true, edit: true, delete: true, if: rule } }
} as const
const of = record({ notes: text(), status: text('draft'), visits: counter() })
const model = defineModel({ collections: { jobs: { of } }, roles })

async function technician() {
  const firm = await checkedFirm<Report>(model)
  return { ...firm, ben: await firm.device('technician') }
}

test('a report is added, typed and handed in offline, and the typing is one write', async () => {
  const { office, ben } = await technician()
  await ben.offline(async () => {
    await ben.put(draft)
    for (const letter of 'Gas smell') await ben.edit(old => ({ notes: old.notes + letter }))
    expect(await ben.unsent()).toHaveLength(1)
    await ben.edit(() => ({ status: 'review' }))
    await ben.comeBack(10_000)
    await ben.ask((jobs, peer) =>
      peer.batch(batch => batch.update(jobs, '1', old => old && { ...old, status: 'final' }))
    )
  })
  expect(await office.read()).toEqual({ ...draft, notes: 'Gas smell', status: 'final' })
})

test('a report is taken back and deleted offline', async () => {
  const { office, ben } = await technician()
  await office.put({ ...draft, status: 'review' })
  await ben.watch()
  await ben.read()
  await ben.offline(async () => {
    await ben.edit(() => ({ status: 'draft' }))
    await ben.ask(jobs => jobs.delete('1'))
  })
  expect([await office.read(), await ben.unsent()]).toEqual([undefined, []])
})

test('the steps of a device that does not know its role arrive', async () => {
  const { office, ben } = await technician()
  await ben.offline(() =>
    ben.ask(async (_, peer) => {
      const { jobs } = collectionsOf(peer, model).team('firm')
      for (const status of ['draft', 'review', 'final']) await jobs.put('1', { ...draft, status })
    })
  )
  expect(await office.read()).toEqual({ ...draft, status: 'final' })
})

test('more steps arrive than a context has actors', async () => {
  const { office, ben } = await technician()
  await ben.put(draft)
  await ben.offline(async () => {
    for (let at = 0; at < 140; at++) await ben.edit(old => ({ visits: old.visits + 1 }))
  })
  expect([await office.read(), await ben.unsent()]).toEqual([{ ...draft, visits: 140 }, []])
})

test('a restored server gets the steps again', async () => {
  const { office, ben, backUp } = await technician()
  const restore = backUp()
  await ben.put(draft)
  await ben.edit(() => ({ status: 'review' }))
  await ben.edit(() => ({ status: 'final' }))
  await restore()
  await ben.comeBack()
  expect([await office.read(), await ben.unsent()]).toEqual([{ ...draft, status: 'final' }, []])
})

test('handing in does not overtake the text of a teammate who reconnects a moment later', async () => {
  const { office, ben, backUp, device } = await technician()
  await office.put(draft)
  const [cleo, restore] = [await device('technician'), backUp()]
  await cleo.edit(() => ({ notes: 'Gas smell', visits: 1 }))
  await ben.edit(() => ({ status: 'review' }))
  await restore()
  await ben.comeBack(5000)
  await cleo.comeBack()
  expect(await office.read()).toEqual({ notes: 'Gas smell', status: 'review', visits: 1 })
})

test('the puts of a codec are steps too', async () => {
  const jobs = { codec: json<Report>(), merge: 'last-write-wins' } as const
  const firm = await checkedFirm<Report>(defineModel({ collections: { jobs }, roles }))
  const ben = await firm.device('technician')
  await ben.offline(() =>
    ben.ask(async all => {
      const reports = all as unknown as CodecCollection<Report>
      let { context } = await reports.put('1', null, draft)
      for (const status of ['draft', 'review', 'final'])
        ({ context } = await reports.put('1', context, { ...draft, status }))
    })
  )
  expect(await firm.office.read()).toEqual({ ...draft, status: 'final' })
})
