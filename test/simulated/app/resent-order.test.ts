/** Writes that a restore has lost keep their order and their authors, whoever is back first. */
import { expect, test } from 'vitest'
import type { HistoryRecord } from '../../../src/app/history/stored.ts'
import { ChangeCapture } from '../../../src/app/jobs/change-capture.ts'
import { checkedRules } from '../../../src/app/model/rules.ts'
import type { AcceptedWrite } from '../../../src/dynamo/core/write-check.ts'
import { json, number, record, text } from '../../../src/entry/public.ts'
import { defineModel } from '../../../src/entry/teams.ts'
import { captureWrites } from '../../../src/app/runtime/write-check.ts'
import { checkedFirm } from './checked-firm.ts'

const roles = { boss: { jobs: 'write', members: 'manage' } } as const
const carts = {
  codec: json<string[]>(),
  merge: (all: readonly string[][]) => [...new Set(all.flat())].sort()
}

test.each(['012', '021', '102', '120', '201', '210', '02', '20', 'at once'])(
  'what the second of three has removed stays away, if the devices come back %s',
  async order => {
    const firm = await checkedFirm<string[]>(defineModel({ collections: { jobs: carts }, roles }))
    await firm.office.ask(jobs => jobs.update('1', () => []))
    const devices = [
      await firm.device('boss'),
      await firm.device('boss'),
      await firm.device('boss')
    ]
    const restore = firm.backUp()
    for (const [at, cart] of [['tea'], [], ['milk']].entries()) {
      await devices[at]?.watch()
      await firm.cluster.run(1000)
      await devices[at]?.ask(jobs => jobs.update('1', () => cart))
    }
    await restore()
    if (order !== 'at once') for (const at of order) await devices[Number(at)]?.comeBack(10_000)
    else {
      // Each has found its write missing before any has arrived.
      const away = new Set(devices.map(({ id }) => id))
      firm.cluster.withholds = ({ message }, from) =>
        message.type === 'forward-put' && away.has(from)
      for (const device of devices) await device.comeBack(2000)
      for (const { id } of devices.toReversed()) {
        away.delete(id)
        await firm.cluster.run(30_000)
      }
    }
    expect(await firm.office.read()).toEqual(['milk'])
  }
)

test.each([
  ['Ada', [{ user: 'user0' }, { user: 'user1' }]],
  ['Ben', [{ sentBy: 'user1' }]]
])('a change is credited only to its own author, if %s is back first', async (first, origins) => {
  const of = record({ euros: number(), notes: text() })
  const model = defineModel({ collections: { jobs: { of, history: true } }, roles })
  const noted: Partial<HistoryRecord>[] = []
  class Watched extends ChangeCapture {
    override companionsOf(write: AcceptedWrite) {
      const notes = super.companionsOf(write)
      for (const { value } of notes) {
        const { user, sentBy } = json<unknown>().decode(value) as HistoryRecord
        noted.push({ user, sentBy })
      }
      return notes
    }
  }
  const firm = await checkedFirm<{ euros: number; notes: string }>(model, peer =>
    captureWrites(
      peer,
      new Watched(peer, checkedRules(model).model ?? expect.unreachable(), new Set())
    )
  )
  await firm.office.put({ euros: 900, notes: '' })
  const [ada, ben, restore] = [await firm.device('boss'), await firm.device('boss'), firm.backUp()]
  await ben.watch()
  await ada.edit(() => ({ euros: 90 }))
  await firm.cluster.run(1000)
  for (const letter of 'Ring twice, and wait')
    await ben.edit(old => ({ notes: old.notes + letter }))
  await restore()
  noted.length = 0
  for (const device of first === 'Ada' ? [ada, ben] : [ben, ada]) await device.comeBack(10_000)
  expect(noted).toEqual(origins)
})
