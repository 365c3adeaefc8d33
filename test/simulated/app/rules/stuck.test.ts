/** An action that keeps failing: what its page shows, and what an operator can do. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineAction, refuse } from '../../../../src/app/actions/definition.ts'
import { operateActions } from '../../../../src/app/actions/operator.ts'
import { problemsOfDevice, stateOfDevice } from '../../../../src/app/session/all-work.ts'
import { answersList, senderOf, stuckList } from '../../../../src/app/keys/action-keys.ts'
import { addOne, countsOf, doing, openShop } from './shop.ts'
import type { Process } from './stage.ts'

async function withStuckInvitation(fail: (process: Process) => unknown) {
  const shop = await openShop()
  const definitionsFor = (process: Process) => ({
    invite: doing(() => fail(process)),
    add: doing(({ update }) => update(countsOf(process.peer), 'sum', addOne))
  })
  shop.serve(definitionsFor)
  shop.serve(definitionsFor)
  const id = await shop.send('invite')
  await shop.send('add')
  await shop.cluster.runUntil(() => shop.state().stuck !== undefined, 200_000)
  return { ...shop, id, list: () => shop.onServer(peer => operateActions(peer).stuck()) }
}

test('the page names a stuck action without its error, and an operator abandons it', async () => {
  const shop = await withStuckInvitation(() => Promise.reject(new Error('550 secret mailbox')))
  const { cluster, device, id, state, list, onServer, isAnswered, sum } = shop
  expect(state()).toMatchObject({
    stuck: { id, name: 'invite' },
    error: { code: 'ERR_ACTION_STUCK', details: { id } }
  })
  const { peer } = shop.stage.process(device) ?? expect.unreachable()
  expect(stateOfDevice(peer).snapshot()).toBe('saved here')
  expect(problemsOfDevice(peer).snapshot()).toMatchObject([{ id, action: { code: 'stuck' } }])
  const readable = await onServer(each => each.range(answersList(senderOf('ada', device))))
  expect(readable.entries.flatMap(({ texts }) => texts).join()).not.toContain('secret')
  expect(await list()).toMatchObject([
    { id, name: 'invite', user: 'ada', stage: 'apply', error: 'Error: 550 secret mailbox' }
  ])

  await onServer(each => operateActions(each).abandon(id))
  expect([await isAnswered(), await sum()]).toEqual([true, 1])
  expect(state()).toMatchObject({
    error: undefined,
    refused: [{ id, code: 'abandoned', reason: expect.stringContaining('partly done') }]
  })
  expect(state().stuck).toBeUndefined()
  await cluster.run(5000)
  expect((await onServer(each => each.range(stuckList))).entries).toEqual([])
  await expect(onServer(each => operateActions(each).retry(id))).rejects.toMatchObject({
    code: 'ERR_NOT_FOUND'
  })
})

test('an action stays stuck through further attempts, and a retry ends the wait for the next', async () => {
  let [attempts, isMended] = [0, false]
  const { cluster, id, actions, state, list, onServer } = await withStuckInvitation(
    () => isMended || Promise.reject(new Error(`attempt ${++attempts}`))
  )
  const shown = new Set<string | undefined>()
  const unsubscribe = actions()
    .live()
    .subscribe(({ stuck }) => shown.add(stuck?.id))
  await cluster.runUntil(() => attempts === 9)
  unsubscribe()
  expect([...shown]).toEqual([id])
  const wrong = onServer(peer => operateActions(peer).retry({ id } as never))
  await expect(wrong).rejects.toMatchObject({ code: 'ERR_OPTIONS' })
  expect(() => operateActions(undefined as never)).toThrow('needs a peer')
  isMended = true
  await onServer(peer => operateActions(peer).retry(id))
  await cluster.run(3000)
  expect([state().waiting, state().refused, await list()]).toEqual([[], [], []])
})

test('an action that keeps failing at one back end is done by another', async () => {
  const { cluster, serve, send, isAnswered, state } = await openShop()
  let failures = 0
  serve(() => ({ mail: doing(() => Promise.reject(new Error(`no route ${++failures}`))) }))
  await send('mail')
  await cluster.runUntil(() => failures > 0)
  serve(() => ({ mail: doing(() => undefined) }))
  expect([await isAnswered(), state().refused]).toEqual([true, []])
})

test('an action whose apply crashes each back end is listed, and can be abandoned', async () => {
  const shop = await openShop()
  const { cluster, serve, send, state, onServer, isAnswered } = shop
  serve(({ name }) => ({
    crash: doing(() => {
      cluster.time.after(0, () => cluster.crash(name))
      cluster.time.after(1000, () => cluster.start(name))
      return new Promise(() => {})
    })
  }))
  const id = await send('crash')
  expect(await cluster.runUntil(() => state().stuck?.id === id)).toBe(true)
  await onServer(peer => operateActions(peer).abandon(id))
  expect([await isAnswered(), state().refused[0]?.code]).toEqual([true, 'abandoned'])
})

test('an abandoned booking keeps its claim, and an abandoned cancellation can be sent again', async () => {
  const { cluster, serve, send, state, onServer, isAnswered, answerTo } = await openShop()
  let [booking, isBroken] = ['', true]
  const apply = () => isBroken && Promise.reject(new Error('no mail'))
  serve(() => ({
    book: defineAction({
      input: z.null(),
      decide: async (_input, { claim }) => (await claim('seat')) || refuse('It is taken.'),
      apply
    }),
    cancel: defineAction({
      input: z.null(),
      decide: async (_input, { release }) => (await release('seat', booking)) || refuse('No.'),
      apply
    })
  }))
  for (const name of ['book', 'cancel']) {
    const id = await send(name)
    booking ||= id
    await cluster.runUntil(() => state().stuck?.id === id)
    await onServer(peer => operateActions(peer).abandon(id))
    await isAnswered()
  }
  isBroken = false
  const answers = [await answerTo('book'), await answerTo('cancel'), await answerTo('book')]
  expect(answers).toEqual(['rule', 'accepted', 'accepted'])
})

test('a pause outlasts a restore, and ends when the operator says so', async () => {
  const { cluster, serve, send, onServer, backUp, isAnswered, sum } = await openShop()
  serve(({ peer }) => ({ add: doing(({ update }) => update(countsOf(peer), 'sum', addOne)) }))
  await onServer(peer => operateActions(peer).pause())
  await send('add')
  const backup = await backUp()
  await onServer(peer => peer.import(backup))
  await cluster.run(40_000)
  expect(await sum()).toBeUndefined()
  await onServer(peer => operateActions(peer).resume())
  expect([await isAnswered(), await sum()]).toEqual([true, 1])
})
