/** What the servers keep of actions, and for how long, whatever the clocks of devices say. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineAction, refuse } from '../../../../src/app/actions/definition.ts'
import { anyJson, newId } from '../../../../src/app/actions/stored.ts'
import { actionsMax } from '../../../../src/dynamo/core/limits.ts'
import {
  answersList,
  decisionKey,
  inboxScopeOf,
  inboxList,
  senderOf,
  stepKey
} from '../../../../src/app/keys/action-keys.ts'
import { addOne, countsOf, dayMs, doing, openShop, taking } from './shop.ts'
import type { Process } from './stage.ts'

async function paying() {
  const shop = await openShop()
  const { cluster, device, onServer } = shop
  const sender = senderOf('ada', device)
  const inbox = [inboxList(inboxScopeOf(sender)), sender] as const
  const sentAt: number[] = []
  const definitionsFor = ({ peer }: Process) => ({
    pay: defineAction({
      input: z.unknown(),
      decide: (_input, deciding) => sentAt.push(deciding.sentAt),
      apply: (_plan, { update }) => update(countsOf(peer), 'sum', addOne)
    }),
    approve: defineAction({
      input: z.unknown(),
      decide: async (_input, { claim }) => (await claim('taxi')) || refuse('It is approved.'),
      apply() {}
    }),
    no: defineAction({ input: z.unknown(), decide: () => refuse('No.'), apply() {} })
  })
  return {
    ...shop,
    sentAt,
    start: () => shop.serve(definitionsFor),
    inboxText: async () => (await onServer(peer => peer.get(inbox))).texts.join(),
    /** Without a version marker, as 0.3.0 stored an inbox, or as a changed page may. */
    writeInbox: (actions: readonly { id: string; name: string }[]) =>
      cluster.ask(device, peer =>
        peer.update(inbox, () =>
          anyJson.encode(actions.map((action, at) => ({ ...action, order: at + 1 })))
        )
      ),
    answers: async () =>
      (await onServer(peer => peer.range(answersList(sender), { limit: 2000 }))).entries,
    newId: (at = 0) => newId(cluster.peer(device).clock.wallMs() + at, new Uint8Array(8))
  }
}

test.each([2020, 2099])('an action of a device whose date is in %i is carried out', async year => {
  const { cluster, device, start, actions, send, sentAt, onServer } = await paying()
  const { clock } = cluster.peer(device)
  const nowMs = clock.wallMs()
  start()
  clock.wallSkewMs += Date.UTC(year, 5) - nowMs
  await cluster.restart(device)
  await cluster.run(3000)
  const id = await send('pay')
  expect(await cluster.ask(device, () => actions().answer(id))).toEqual({ refusal: undefined })
  expect(sentAt.map(atMs => new Date(atMs).getUTCFullYear())).toEqual([year])
  await cluster.run(10_000)
  const decision = decisionKey(`${senderOf('ada', device)}:${id}`)
  const { siblings } = await onServer(peer => peer.get(decision))
  expect(Math.round(((siblings[0]?.expiresAt ?? 0) - nowMs) / dayMs)).toBe(60)
})

test('actions are carried out after ten weeks offline', async () => {
  const { cluster, device, start, send, cutOff, passDays, isAnswered, sum, state } = await paying()
  start()
  cutOff(device)
  await send('pay')
  await passDays(70)
  cluster.heal()
  expect([await isAnswered(), await sum(), state().refused]).toEqual([true, 1, []])
})

test.each([
  ['before', 500],
  ['after', 10_000]
])(
  'a device that returns after ten weeks gets its answers, if the back end stopped %s it tidied up',
  async (_when, runMs) => {
    const shop = await paying()
    const { cluster, device, start, send, cutOff, passDays, isAnswered, sum, state } = shop
    await send('pay')
    const refused = await send('no', 'my form')
    cutOff(device)
    start()
    await cluster.runUntil(() => shop.sentAt.length > 0)
    await cluster.run(runMs)
    await passDays(70)
    // An edit that is made offline brings the answered actions back into the inbox.
    await send('pay')
    cluster.heal()
    expect([await isAnswered(), await sum()]).toEqual([true, 2])
    expect(state().refused).toMatchObject([{ id: refused, input: 'my form' }])
  }
)

test('an answer that its device has not seen gets no expiry, not even until the next step', async () => {
  const { cluster, device, start, send, answers, sentAt } = await paying()
  await send('pay')
  cluster.crash(device, 'kept')
  start()
  await cluster.runUntil(() => sentAt.length > 0)
  await cluster.run(1000)
  const versions = async () =>
    (await answers()).flatMap(({ siblings }) =>
      siblings.map(({ dot, expiresAt }) => ({ dot, expiresAt }))
    )
  const first = await versions()
  expect(first).toMatchObject([{ expiresAt: undefined }])
  await cluster.run(10_000)
  expect(await versions()).toEqual(first)
})

test('the inputs of a device that has left go from its inbox, and its refusal keeps its input', async () => {
  const { cluster, device, start, send, state, actions, inboxText, answers, cutOff, passDays } =
    await paying()
  await send('pay', 'my card')
  const id = await send('no', 'my form')
  cluster.crash(device, 'kept')
  start()
  await cluster.run(10_000)
  await passDays(1, device)
  expect(await inboxText()).not.toMatch(/my card|my form/)
  const expiring = async () => (await answers()).map(({ siblings }) => !!siblings[0]?.expiresAt)
  expect(await expiring()).toEqual([false, false])
  cluster.start(device)
  await cluster.run(10_000)
  expect(await expiring()).toEqual([true, false])
  cutOff(device)
  await cluster.restart(device)
  await cluster.run(30_000)
  expect(state()).toMatchObject({ waiting: [], refused: [{ id, name: 'no', input: 'my form' }] })
  await cluster.ask(device, () => actions().dismiss(id))
  cluster.heal()
  await cluster.run(30_000)
  expect(await expiring()).toEqual([true, true])
})

test('a refusal that is dismissed offline stays away, though a back end has tidied up meanwhile', async () => {
  const { cluster, device, start, answerTo, state, actions, cutOff, inboxText, passDays } =
    await paying()
  start()
  await answerTo('no')
  cutOff(device)
  await cluster.run(20_000)
  await passDays(1)
  expect(await inboxText()).toContain('answered')
  await cluster.ask(device, () => actions().dismiss(state().refused[0]?.id ?? ''))
  cluster.heal()
  await cluster.run(30_000)
  expect(state()).toMatchObject({ waiting: [], refused: [] })
})

test('a refused action keeps its input when the servers are restored to a backup from before it', async () => {
  const { cluster, servers, device, start, send, state } = await paying()
  const backEnd = start()
  const backups = servers.map(server => [server, cluster.peer(server).storage.snapshot()] as const)
  await send('no', 'my form')
  await cluster.run(20_000)
  for (const peer of [...servers, backEnd, device]) cluster.crash(peer)
  for (const [server, backup] of backups) cluster.peer(server).storage.restore(backup, 'files')
  for (const peer of [...servers, backEnd, device]) cluster.start(peer)
  await cluster.run(60_000)
  expect(state()).toMatchObject({ waiting: [], refused: [{ input: 'my form' }] })
})

test('an action whose answer 0.3.0 may have let expire is not run again', async () => {
  const { cluster, device, start, writeInbox, newId, passDays, sum, answers } = await paying()
  await writeInbox([{ id: newId(), name: 'pay' }])
  const backEnd = start()
  await passDays(70, device, backEnd)
  cluster.start(backEnd)
  await cluster.run(20_000)
  expect([await sum(), (await answers())[0]?.texts[0]]).toEqual([
    undefined,
    expect.stringContaining('"old"')
  ])
})

test('a changed page gains nothing from an id whose records have expired', async () => {
  const shop = await paying()
  const { cluster, device, start, actions, send, isAnswered, passDays, sum, answers } = shop
  start()
  const sent = [
    { id: await send('pay'), name: 'pay' },
    { id: await send('approve'), name: 'approve' }
  ]
  await isAnswered()
  await cluster.run(10_000)
  await passDays(61)
  expect(await answers()).toEqual([])
  await shop.writeInbox(sent)
  await cluster.run(1000)
  const { refusal } = await cluster.ask(device, () => actions().answer(sent[1]?.id ?? ''))
  // It pays again for what it orders again, and the claim is still taken.
  expect([await sum(), refusal?.reason]).toEqual([2, 'It is approved.'])
})

test('a changed page gets no more answers kept than an inbox has room for', async () => {
  const { cluster, serve, stage, device, newId, answers, onServer } = await paying()
  cluster.crash(device)
  const sender = senderOf('ada', device)
  const stubs = Array.from({ length: actionsMax - 3 }, (_, at) => ({
    answered: newId(at),
    order: 1
  }))
  const more = Array.from({ length: 9 }, (_, at) => ({
    id: newId(-at - 1),
    order: 2,
    name: 'like'
  }))
  const inbox = anyJson.encode([...stubs, ...more, { page: 1 }])
  await onServer(peer => peer.put([inboxList(inboxScopeOf(sender)), sender], null, inbox))
  serve(() => ({ like: doing(() => undefined) }))
  await cluster.run(20_000)
  expect([(await answers()).length, stage.failures]).toEqual([3, []])
})

test('an answered action keeps no large plan or step result, and never runs without them', async () => {
  const { cluster, device, serve, send, onServer, answers, writeInbox } = await paying()
  const sender = senderOf('ada', device)
  const steps: string[] = []
  const print = defineAction({
    input: z.unknown(),
    decide: () => 'x'.repeat(50_000),
    apply: async (document, { step, once }) => {
      steps.push(once('render').requestId)
      await step('render', () => document)
    }
  })
  serve(() => ({ print }))
  const id = await send('print')
  await cluster.run(30_000)
  for (const key of [decisionKey(`${sender}:${id}`), stepKey(`${sender}:${id}`, steps.join())]) {
    const { values } = await onServer(peer => peer.get(key))
    expect(values.map(({ length }) => length < 500)).toEqual([true])
  }

  // The backups of several servers may have the decision, and lack the answer.
  await onServer(peer => peer.deleteList(answersList(sender)))
  await writeInbox([{ id, name: 'print' }])
  await cluster.run(10_000)
  expect(await answers()).toMatchObject([{ itemText: id, texts: ['{"changed":[]}'] }])
  expect(steps).toHaveLength(1)
})

test('of two actions that cancel one booking at once, one is refused', async () => {
  const { stage, cluster, serve, send, isAnswered } = await openShop()
  const released: boolean[] = []
  serve(process => ({
    book: defineAction({ input: z.unknown(), decide: (_, { claim }) => claim('seat'), apply() {} }),
    cancel: defineAction({
      input: z.string(),
      decide: async (booking, { release }) => {
        const isReleased = await release('seat', booking)
        released.push(isReleased)
        return isReleased || refuse('It is cancelled.')
      },
      apply: () => taking(process, 15_000)
    })
  }))
  const booking = await send('book')
  await isAnswered()
  await send('cancel', booking)
  await cluster.runUntil(() => released.length === 1)
  stage.addDevice('ben', [], (_process, actions) => actions.send('cancel', booking))
  await cluster.run(30_000)
  expect(released).toEqual([true, false])
})
