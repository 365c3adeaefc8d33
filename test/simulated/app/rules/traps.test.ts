/** Stories of actions that need an exact order of events, which random runs seldom have. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import {
  defineAction,
  refuse,
  type ActionDefinitions
} from '../../../../src/app/actions/definition.ts'
import { Inbox } from '../../../../src/app/actions/inbox.ts'
import { anyJson } from '../../../../src/app/actions/stored.ts'
import type { Actions } from '../../../../src/app/actions/types.ts'
import { text, type PartWork, type Peer } from '../../../../src/entry/public.ts'
import { begunList, senderOf } from '../../../../src/app/keys/action-keys.ts'
import { cell } from '../../../../src/store/support/live.ts'
import { realEnvironment } from '../../../../src/store/support/environment.ts'
import { Stage } from './stage.ts'

const notesOf = (peer: Peer) => peer.collection('notes', { of: text() })

async function staged() {
  const stage = new Stage({ partitions: 8 })
  const { cluster } = stage
  await stage.addServers(3)
  let page: Actions | undefined
  const device = stage.addDevice('ada', [], (_process, actions) => (page = actions))
  await cluster.run(3000)
  const serve = (definitionsFor: (peer: Peer) => ActionDefinitions) =>
    stage.addBackEnd(process => stage.serve(process, definitionsFor(process.peer)))
  const actions = page ?? expect.unreachable()
  return { stage, cluster, device, sender: senderOf('ada', device), actions, serve }
}

test('an action that is renamed after its decision gets the steps of its first name', async () => {
  const { cluster, device, sender, actions, serve } = await staged()
  const applied: string[] = []
  const named = (name: string, isStuck: boolean) =>
    defineAction({
      input: z.null(),
      decide: () => null,
      apply: () => (applied.push(name), isStuck ? new Promise(() => {}) : undefined)
    })
  const first = serve(() => ({ like: named('like', true) }))
  const id = await cluster.ask(device, () => actions.send('like', null))
  await cluster.runUntil(() => applied.length > 0, 60_000)
  // As a second back end would, which had read the inbox after a changed page renamed the action.
  const renamed = anyJson.encode([{ id, order: Number.MAX_SAFE_INTEGER, name: 'pay', input: null }])
  await cluster.ask(first, peer => peer.put([begunList, `${sender}:other`], null, renamed))
  cluster.crash(first)
  serve(() => ({ like: named('like', false), pay: named('pay', false) }))
  await cluster.ask(device, () => actions.answer(id))
  expect(applied).toEqual(['like', 'like'])
})

test('a late repetition does not bring back an entry that is marked as removed', async () => {
  const { cluster, device, actions, serve } = await staged()
  const late = Promise.withResolvers<void>()
  let stage: 'none' | 'stuck' | 'repeated' = 'none'
  const definitionsFor = (isSlow: boolean) => (peer: Peer) => ({
    write: defineAction({
      input: z.string(),
      decide: value => value,
      async apply(value, { update }) {
        if (isSlow) {
          stage = 'stuck'
          await late.promise
        }
        await update(notesOf(peer), 'note', () => value)
        if (isSlow) stage = 'repeated'
      }
    })
  })
  const slow = serve(definitionsFor(true))
  await cluster.ask(device, () => actions.send('write', 'hello'))
  await cluster.runUntil(() => stage === 'stuck', 60_000)
  const other = serve(definitionsFor(false))
  cluster.partition(
    [slow],
    cluster.peers.filter(peer => peer !== slow)
  )
  await cluster.ask(device, async () => actions.answer(await actions.send('write', 'removed')))
  cluster.heal()
  await cluster.run(10_000)
  late.resolve()
  expect(await cluster.runUntil(() => stage === 'repeated', 60_000)).toBe(true)
  const { value } = await cluster.ask(other, peer => notesOf(peer).get('note', { r: 3 }))
  expect(value).toBe('removed')
})

test('a backlog leaves the inbox in a few writes, and only its refusal stays', async () => {
  const { stage, cluster, device, sender, actions, serve } = await staged()
  const count = 100
  const applied = new Set<number>()
  const { peer } = stage.process(device) ?? expect.unreachable()
  const lengths = new Set<number>()
  const { live } = new Inbox(peer, realEnvironment, sender, new AbortController().signal)
  await cluster.ask(device, async () => {
    await Promise.all(Array.from({ length: count }, (_, at) => actions.send('count', at)))
    live.subscribe(({ value = [] }) => lengths.add(value.length))
  })
  serve(() => ({
    count: defineAction({
      input: z.number(),
      decide: at => (at === 0 ? refuse('No zero.') : at),
      apply: at => void applied.add(at)
    })
  }))
  await cluster.run(60_000)
  expect(applied.size).toBe(count - 1)
  expect(live.snapshot().value).toHaveLength(1)
  expect(actions.live().snapshot().refused).toMatchObject([{ input: 0 }])
  // Each write has the whole inbox, so this is the number of actions that were uploaded.
  expect([...lengths].reduce((sum, length) => sum + length)).toBeLessThan(3 * count)
})

test('a part that sends its work after the writes does not wait for ever for the action behind it', async () => {
  const { stage, cluster, device, actions } = await staged()
  const { peer } = stage.process(device) ?? expect.unreachable()
  const work = cell<PartWork>({ state: 'saved here', unsent: 1, refused: 0, problems: [] })
  peer.addPart({ kind: 'scan', name: 'scans', work, sent: () => peer.sent() })
  await cluster.ask(device, () => actions.send('submit', null))
  expect(await cluster.ask(device, () => peer.outbox())).toHaveLength(1)
  expect(await cluster.runUntil(() => peer.sync().snapshot() === 'on the server', 20_000)).toBe(
    true
  )
})
