/** An action is decided after the edits that were awaited before it, and answered after its effects. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineAction } from '../../../../src/app/actions/definition.ts'
import type { Actions } from '../../../../src/app/actions/types.ts'
import { toMapKey } from '../../../../src/dynamo/core/bytes/bytes.ts'
import { text, type Live, type Peer, type SyncState } from '../../../../src/entry/public.ts'
import { inboxScopeOf, inboxList, senderOf } from '../../../../src/app/keys/action-keys.ts'
import { Stage } from './stage.ts'

const recipesOf = (peer: Peer) => peer.collection('recipes', { of: text() })

type Repeat = (delayMs: number, act: () => void) => void

/** A device, and a back end that notes what `decide` reads of the soup. */
async function publishing() {
  const stage = new Stage({ partitions: 8 })
  const { cluster } = stage
  const servers = await stage.addServers(3)
  const read: (string | undefined)[] = []
  stage.addBackEnd(process =>
    stage.serve(process, {
      publish: defineAction({
        input: z.null(),
        decide: async (_input, { strict }) =>
          read.push((await recipesOf(process.peer).get('soup', strict)).value),
        apply() {}
      })
    })
  )
  let page: Actions | undefined
  const grants = [{ prefix: 'recipes', read: true, write: true }]
  const device = stage.addDevice('ada', grants, (_process, actions) => (page = actions))
  await cluster.run(5000)
  return { stage, cluster, servers, device, read, actions: () => page ?? expect.unreachable() }
}

/** What `decide` reads of the soup, after a device has done this offline. */
async function decidedAfter(
  work: (peer: Peer, publish: () => Promise<unknown>, everyMs: Repeat) => Promise<unknown>
): Promise<readonly (string | undefined)[]> {
  const { stage, cluster, device, read, actions } = await publishing()
  const others = cluster.peers.filter(peer => peer !== device)
  cluster.partition([device], others)
  await cluster.run(30_000)
  const everyMs: Repeat = (delayMs, act) =>
    void stage.process(device)?.environment.schedule(delayMs, () => {
      act()
      everyMs(delayMs, act)
    })
  await cluster.ask(device, peer => work(peer, () => actions().send('publish', null), everyMs))
  cluster.heal()
  await cluster.runUntil(() => read.length > 0)
  return read
}

/** These take a round trip each, which gives an action the time to overtake the soup. */
async function editOthers(peer: Peer): Promise<void> {
  for (let at = 0; at < 60; at++)
    await recipesOf(peer)
      .in(`${at % 2}`)
      .put(`${at}`, 'old')
}

test('an action is decided after the edits that were awaited before it', async () => {
  const read = await decidedAfter(async (peer, publish) => {
    await editOthers(peer)
    await recipesOf(peer).put('soup', 'Soup')
    await publish()
  })
  expect(read).toEqual(['Soup'])
})

test('an action waits for an awaited edit that a later edit replaces before it is sent', async () => {
  const read = await decidedAfter(async (peer, publish) => {
    await recipesOf(peer).put('soup', 'Soup')
    await publish()
    await editOthers(peer)
    await recipesOf(peer).put('soup', 'Leek soup')
  })
  expect(read).toEqual(['Leek soup'])
})

test('an action does not wait for a user who never stops typing', async () => {
  const read = await decidedAfter(async (peer, publish, everyMs) => {
    await recipesOf(peer).put('soup', 'Soup')
    await publish()
    let letters = 0
    everyMs(
      2,
      () =>
        void recipesOf(peer)
          .put('soup', `Soup ${letters++}`)
          .catch(() => {})
    )
  })
  expect(read).toEqual([expect.stringMatching(/^Soup/)])
})

test('a peer whose only unsent work is an action does not say "on the server"', async () => {
  const { cluster, device, actions } = await publishing()
  const others = cluster.peers.filter(peer => peer !== device)
  cluster.partition([device], others)
  await cluster.run(30_000)
  await cluster.ask(device, () => actions().send('publish', null))
  await cluster.run(1000)
  const state = await cluster.ask(device, async peer => peer.sync().snapshot())
  expect(state).toBe('waiting for the network')
})

function onTheServer(state: Live<SyncState>): Promise<unknown> {
  return new Promise(resolve => state.subscribe(now => now === 'on the server' && resolve(now)))
}

const words: Record<string, (peer: Peer) => Promise<unknown>> = {
  'its peer': peer => onTheServer(peer.sync()),
  'the list before it': peer => onTheServer(peer.sync({ list: 'recipes:0' })),
  'the key before it': peer => onTheServer(peer.sync({ key: ['recipes', 'soup'] })),
  'sent()': peer => peer.sent()
}

test.for(Object.entries(words).flatMap(word => [false, true].map(is => [...word, is] as const)))(
  'an action runs without its device once %s says "on the server" (%#)',
  async ([, word, isReloaded]) => {
    const { cluster, device, read, actions } = await publishing()
    cluster.network.isolate(device)
    await cluster.run(30_000)
    await cluster.ask(device, async peer => {
      await editOthers(peer)
      await recipesOf(peer).put('soup', 'Soup')
      await actions().send('publish', null)
    })
    if (isReloaded) {
      // This page does not open its actions.
      cluster.peer(device).onStart = () => undefined
      cluster.crash(device)
      cluster.start(device)
      await cluster.run(1000)
    }
    cluster.network.reconnect(device)
    await cluster.ask(device, async peer => {
      await word(peer)
      cluster.network.isolate(device)
    })
    await cluster.run(10_000)
    expect(read).toEqual(['Soup'])
  }
)

test('actions get through while their user goes on writing and sending', async () => {
  const { stage, cluster, device, read, actions } = await publishing()
  const { peer, environment } = stage.process(device) ?? expect.unreachable()
  let edits = 0
  const editAndPublish = (): void => {
    if (read.length > 0) return
    environment.schedule(1, editAndPublish)
    void recipesOf(peer)
      .put(edits === 0 ? 'soup' : `${edits}`, `Soup ${edits++}`, { until: 'saved here' })
      .then(() => actions().send('publish', null))
  }
  await cluster.ask(device, async () => editAndPublish())
  await cluster.runUntil(() => read.length > 0 || edits > 900)
  expect(read[0]).toBe('Soup 0')
})

/** Offline, writes the soup and then an inbox with one action that has these further fields. */
async function withStoredAction(fields: object, opensActions: boolean) {
  const shop = await publishing()
  const { cluster, device } = shop
  const sender = senderOf('ada', device)
  const action = { id: '0mjq3k8z1-9f2c4e6a8b0d1f37', order: 1, name: 'publish', input: null }
  cluster.network.isolate(device)
  if (!opensActions) {
    cluster.peer(device).onStart = () => undefined
    cluster.crash(device, 'kept')
    cluster.start(device)
  }
  await cluster.run(30_000)
  await cluster.ask(device, async peer => {
    await recipesOf(peer).put('soup', 'Soup')
    const inbox = JSON.stringify([{ ...action, ...fields }, { page: 1 }])
    await peer.put([inboxList(inboxScopeOf(sender)), sender], null, inbox)
  })
  return shop
}

test('an action that a page of 0.4.0 has left with its mark runs when the actions are opened', async () => {
  const { cluster, device, read } = await withStoredAction({ held: [] }, true)
  const unsent = await cluster.ask(device, peer => peer.outbox())
  await cluster.run(5000)
  expect(await cluster.ask(device, peer => peer.outbox())).toEqual(unsent)
  cluster.network.reconnect(device)
  await cluster.runUntil(() => read.length > 0)
  expect(read).toEqual(['Soup'])
})

test.for([
  ['runs if 0.4.0 has held it for its writes', { held: [] }, ['Soup']],
  ['does not run without its file', { waitsFor: ['file'] }, []]
] as const)("an action in a device's backup %s", async ([, fields, expected]) => {
  const { cluster, servers, device, read } = await withStoredAction(fields, false)
  const backup: Uint8Array[] = []
  await cluster.ask(device, async peer => {
    for await (const chunk of peer.export()) backup.push(chunk)
  })
  await cluster.ask(servers[0] ?? expect.unreachable(), peer => peer.import(backup))
  await cluster.run(10_000)
  expect(read).toEqual(expected)
})

test('an action waits on the screen until its effect is there, although its answer comes first', async () => {
  const stage = new Stage({ partitions: 8 })
  const { cluster } = stage
  await stage.addServers(3)
  stage.addBackEnd(process =>
    stage.serve(process, {
      cook: defineAction({
        input: z.null(),
        decide: () => null,
        apply: (_plan, { update }) => update(recipesOf(process.peer), 'soup', () => 'Soup')
      })
    })
  )
  let page: Actions | undefined
  const grants = [{ prefix: 'recipes', read: true }]
  const device = stage.addDevice('ada', grants, (_process, actions) => (page = actions))
  await cluster.run(5000)
  const recipes = await cluster.ask(device, async peer => recipesOf(peer).live())
  recipes.subscribe(() => undefined)
  await cluster.run(1000)
  cluster.withholds = ({ message }) =>
    message.type === 'list-changed' && toMapKey(message.list).includes('recipes')
  const shown = await cluster.ask(device, async () => {
    await page?.answer(await page.send('cook', null))
    return recipes.snapshot().entries
  })
  expect(shown).toMatchObject([{ value: 'Soup' }])
})

test("a device's export that is cut off runs none of its actions, and pauses no back end", async () => {
  const { cluster, servers, device, read, actions } = await publishing()
  cluster.network.isolate(device)
  await cluster.run(30_000)
  const backup: Uint8Array[] = []
  await cluster.ask(device, async peer => {
    await actions().send('publish', null)
    for await (const chunk of peer.export()) backup.push(chunk)
  })
  const error = await cluster.ask(servers[0] ?? expect.unreachable(), peer =>
    peer.import(backup.slice(0, -1)).catch((failure: unknown) => failure)
  )
  await cluster.run(10_000)
  expect([error, read]).toMatchObject([{ outcome: 'indeterminate' }, []])
  cluster.network.reconnect(device)
  await cluster.runUntil(() => read.length > 0)
  expect(read).toHaveLength(1)
})

test("an action in a lost device's backup runs after the edit before it", async () => {
  const { cluster, servers, device, read, actions } = await publishing()
  cluster.network.isolate(device)
  await cluster.run(30_000)
  const backup: Uint8Array[] = []
  await cluster.ask(device, async peer => {
    await recipesOf(peer).put('soup', 'leek')
    await actions().send('publish', null)
    for await (const chunk of peer.export()) backup.push(chunk)
  })
  await cluster.ask(servers[0] ?? expect.unreachable(), peer => peer.import(backup))
  await cluster.run(60_000)
  expect(read).toEqual(['leek'])

  // If the device turns up again, its action has been done.
  cluster.network.reconnect(device)
  await cluster.runUntil(() => actions().live().snapshot().waiting.length === 0)
  expect([read, actions().live().snapshot().waiting]).toEqual([['leek'], []])
})

test('the reads of decide ask a majority, unless they name a quorum', async () => {
  const stage = new Stage({ partitions: 8, replicas: 5 })
  await stage.addServers(5)
  const quorums: number[] = []
  stage.addBackEnd(
    process => {
      const note = async (options?: { r?: number; timeoutMs?: number }) =>
        void quorums.push((await process.peer.get('soup', options)).r)
      return stage.serve(process, {
        publish: defineAction({
          input: z.null(),
          async decide() {
            for (const options of [undefined, { timeoutMs: 5000 }, { r: 1 }]) await note(options)
            return null
          },
          apply: () => note()
        })
      })
    },
    { weight: 0, isEntrance: false, quorums: { r: 2 } }
  )
  let page: Actions | undefined
  const device = stage.addDevice('ada', [], (_process, actions) => (page = actions))
  await stage.cluster.run(5000)
  await stage.cluster.ask(device, async () => page?.send('publish', null))
  await stage.cluster.runUntil(() => quorums.length === 4)
  expect(quorums).toEqual([3, 3, 1, 2])
})
