/** A device learns of a restore from its server's hello. No screen shows the entries that were lost. */
import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import { defineAction } from '../../../src/app/actions/definition.ts'
import type { Actions } from '../../../src/app/actions/types.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { keptActionsMax } from '../../../src/dynamo/core/limits.ts'
import { text, type Peer, type TicketGrant } from '../../../src/entry/public.ts'
import { prefixes } from '../../../src/dynamo/protocol/machine/storage-layout.ts'
import { actionsName, answersScope } from '../../../src/app/keys/action-keys.ts'
import { utf8 } from '../../../src/store/support/text.ts'
import { ada as server } from '../../setup/dynamo/cast.ts'
import { Stage } from './rules/stage.ts'
import { guardedCluster, own, type GuardedCluster } from '../authority.ts'
import { backUp } from '../store/restored-server.ts'

const hourMs = 3_600_000
const notes = (peer: Peer) => peer.collection('notes', { of: text() })

async function comeBack(cluster: GuardedCluster, device: PeerId): Promise<void> {
  await cluster.restart(device)
  await cluster.run(20_000)
}

/** Nobody runs meanwhile, because simulating the idle hours would take minutes. */
async function pass(cluster: GuardedCluster, hours: number): Promise<void> {
  for (const peer of cluster.peers) await cluster.stop(peer)
  await cluster.run(hours * hourMs)
  await comeBack(cluster, server)
}

describe('writes', () => {
  async function started() {
    const cluster = await guardedCluster(1)
    const phone = await cluster.client(own('notes'))
    const stored = async () =>
      (await cluster.ask(server, peer => notes(peer).entries())).entries.map(
        ({ id, value }) => `${id} ${value}`
      )
    await cluster.ask(server, peer => notes(peer).put('tap', 'drips'))
    const restore = backUp(cluster, server)
    await cluster.ask(phone, async peer => {
      await notes(peer).put('boiler', 'new valve')
      await notes(peer).delete('tap')
    })
    return { cluster, phone, stored, restore }
  }

  test('a put and a delete come back, and the next start reads nothing', async () => {
    const { cluster, phone, stored, restore } = await started()
    let reads = 0
    cluster.observer = {
      sent: (from, _to, { type }) => void (reads += Number(from === phone && type === 'fetch'))
    }
    await restore([phone])
    expect(await stored()).toEqual(['tap drips'])
    await comeBack(cluster, phone)
    expect([await stored(), reads]).toEqual([['boiler new valve'], 2])
    await comeBack(cluster, phone)
    expect(reads).toBe(2)
  })

  test('they come back from a device that was away for a week', async () => {
    const { cluster, phone, stored, restore } = await started()
    await pass(cluster, 7 * 24)
    await restore([phone])
    await comeBack(cluster, phone)
    expect(await stored()).toEqual(['boiler new valve'])
  })

  test("yesterday's come back from a device that has shown them since", async () => {
    const { cluster, phone, stored, restore } = await started()
    await pass(cluster, 20)
    await comeBack(cluster, phone)
    await cluster.ask(phone, peer => notes(peer).entries())
    await restore([phone])
    await comeBack(cluster, phone)
    expect(await stored()).toEqual(['boiler new valve'])
  })

  test('without a restore, their copies go at the first connection after two days', async () => {
    const { cluster, phone } = await started()
    const copies = () =>
      [...cluster.peer(phone).storage.snapshot().values()].filter(
        ({ key }) => key[0] === prefixes.outbox[0]
      )
    await pass(cluster, 49)
    expect(copies()).toHaveLength(2)
    await comeBack(cluster, phone)
    expect(copies()).toEqual([])
  })

  test('one that the back end has built on comes back', async () => {
    const { cluster, phone, stored, restore } = await started()
    await cluster.ask(server, peer => notes(peer).update('boiler', old => `${old}, billed`))
    await cluster.ask(phone, peer => notes(peer).get('boiler'))
    await restore([phone])
    await comeBack(cluster, phone)
    expect(await stored()).toEqual(['boiler new valve'])
  })

  test.each([
    ['author', 3],
    ['deleter', 3],
    ['author', 20],
    ['deleter', 20]
  ])(
    'one that another user has deleted stays away, if its %s is back first after %i edits',
    async (first, edits) => {
      const { cluster, phone, stored, restore } = await started()
      const tablet = await cluster.client(own('notes'))
      await cluster.ask(tablet, async peer => {
        for (let at = 0; at < edits; at++) await notes(peer).update('boiler', old => `${old}!`)
        await notes(peer).delete('boiler')
      })
      await restore([phone, tablet])
      for (const device of first === 'author' ? [phone, tablet] : [tablet, phone])
        await comeBack(cluster, device)
      expect(await stored()).toEqual([])
    }
  )

  test("a removed member's lost one is listed, also if her device has missed two restores", async () => {
    const cluster = await guardedCluster(1)
    let terms = own('notes')
    const phone = await cluster.client(() => terms)
    const restore = backUp(cluster, server)
    await cluster.run(500)
    await cluster.ask(phone, peer => peer.put('notes:new', null, 'lost'))
    await restore([phone])
    terms = own('other')
    await cluster.run(10_000)
    await backUp(cluster, server)([])
    await comeBack(cluster, phone)
    expect(await cluster.ask(phone, peer => peer.outbox())).toMatchObject([{ state: 'refused' }])
  })

  test('those in a vanished team are listed with their values, and are sent when it is back', async () => {
    const cluster = await guardedCluster(1)
    let terms = own('notes')
    const phone = await cluster.client(() => terms, { wallSkewMs: -3 * hourMs })
    await cluster.ask(phone, peer => peer.put('notes:old', null, 'in the backup'))
    await cluster.run(500)
    const restore = backUp(cluster, server)
    await cluster.ask(phone, peer => peer.put('notes:new', null, 'lost'))
    terms = own('other')
    await restore([phone])
    await comeBack(cluster, phone)
    expect(await cluster.ask(phone, peer => peer.outbox())).toMatchObject([
      { state: 'refused', values: [utf8('lost')] }
    ])

    terms = own('notes')
    await cluster.ask(phone, peer => peer.renewTicket())
    await cluster.run(10_000)
    expect(await cluster.texts(server, 'notes:new')).toEqual(['lost'])
  })
})

describe('actions', () => {
  async function started() {
    const stage = new Stage({})
    const { cluster } = stage
    const applied: string[] = []
    await stage.addServers(1)
    const backEnd = stage.addBackEnd(process => {
      const sign = defineAction({
        input: z.string(),
        decide: async name =>
          `${name} signs ${(await notes(process.peer).get('report')).value ?? 'nothing'}`,
        apply: line => void applied.push(line)
      })
      stage.serve(process, { sign })
    })
    const page = {} as { actions: Actions }
    const grants = own('notes').grants as readonly TicketGrant[]
    const phone = stage.addDevice('ben', grants, (_process, actions) => (page.actions = actions))
    await cluster.run(5000)
    const sign = (name: string) =>
      cluster.ask(phone, async () => page.actions.answer(await page.actions.send('sign', name)))
    return { cluster, backEnd, phone, page, applied, sign }
  }

  test('an answered one is listed with its input, and runs again only when its user asks', async () => {
    const { cluster, backEnd, phone, page, applied, sign } = await started()
    await sign('Ann')
    const restore = backUp(cluster, server)
    await sign('Ben')
    await cluster.run(5000)
    await restore([phone, backEnd])
    for (const peer of [backEnd, phone, phone]) await comeBack(cluster, peer)
    expect(page.actions.live().snapshot().refused).toMatchObject([
      { name: 'sign', input: 'Ben', code: 'abandoned', isLost: true }
    ])
    expect(applied).toEqual(['Ann signs nothing', 'Ben signs nothing'])

    await cluster.ask(phone, async peer =>
      peer.parts().snapshot()[0]?.work.snapshot().problems[0]?.retry()
    )
    await cluster.run(5000)
    expect(page.actions.sync().snapshot()).toBe('on the server')
    expect(applied.slice(2)).toEqual(['Ben signs nothing'])
  })

  test('it is listed also on a page that stays open, and still shows its answer', async () => {
    const { cluster, backEnd, phone, page, sign } = await started()
    const restore = backUp(cluster, server)
    await cluster.ask(phone, async peer => {
      const answers = peer.collection(actionsName, { of: text() }).in(answersScope)
      answers
        .in('ben')
        .in(phone)
        .live()
        .subscribe(() => {})
    })
    await sign('Ben')
    await cluster.run(1000)
    await restore([backEnd])
    await cluster.run(40_000)
    await comeBack(cluster, backEnd)
    expect(page.actions.live().snapshot().refused).toMatchObject([{ input: 'Ben', isLost: true }])
  })

  test('an open one waits until the writes before it are back', async () => {
    const { cluster, backEnd, phone, page, applied } = await started()
    await cluster.stop(backEnd)
    const restore = backUp(cluster, server)
    await cluster.ask(phone, async peer => {
      await notes(peer).put('report', 'the report')
      await Promise.all(Array.from({ length: 300 }, (_, at) => notes(peer).put(`${at}`, 'a line')))
      await page.actions.send('sign', 'Ben')
    })
    await restore([phone])
    for (const peer of [backEnd, phone]) await comeBack(cluster, peer)
    expect(applied).toEqual(['Ben signs the report'])
  })

  // A back end tells of no restore, and the device greets it before the server behind it.
  test.for(['directly', 'through a back end'])(
    'one that was sent while the server was away waits too, if the device gets there %s',
    async way => {
      const { cluster, backEnd, phone, page, applied } = await started()
      await cluster.stop(backEnd)
      const restore = backUp(cluster, server)
      await cluster.ask(phone, async peer => {
        const lines = (from: number) =>
          Promise.all(
            Array.from({ length: 300 }, (_, at) => notes(peer).put(`${from + at}`, 'line'))
          )
        await lines(0)
        await notes(peer).put('report', 'the report')
        await lines(300)
      })
      await cluster.stop(server)
      await cluster.ask(phone, () => page.actions.send('sign', 'Ben'))
      await restore([phone])
      cluster.partition([phone], [way === 'directly' ? backEnd : server])
      for (const peer of [backEnd, phone]) await comeBack(cluster, peer)
      expect(applied).toEqual(['Ben signs the report'])
    }
  )

  test('a device keeps only its last ones', async () => {
    const { cluster, backEnd, phone, page } = await started()
    await cluster.stop(backEnd)
    await cluster.ask(phone, () =>
      Promise.all(
        Array.from({ length: keptActionsMax + 5 }, (_, at) => page.actions.send('sign', `${at}`))
      )
    )
    await cluster.run(1000)
    const rows = [...cluster.peer(phone).storage.snapshot().values()]
    expect(rows.filter(({ key }) => Buffer.from(key).includes('sent-action/'))).toHaveLength(
      keptActionsMax
    )
  })
})
