/** What an action costs in requests one after another, and what finished ones cost a start. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { PageActions } from '../../../../src/app/actions/page.ts'
import type { Peer } from '../../../../src/entry/public.ts'
import { keyText } from '../../../../src/simulation/cluster/trace.ts'
import { senderOf } from '../../../../src/app/keys/action-keys.ts'
import { addOne, countsOf, doing, openShop } from './shop.ts'

test('an action makes at most ten requests one after another, and waits for no timer', async () => {
  const { stage, cluster, serve, answerTo } = await openShop()
  const backEnd = serve(({ peer }) => ({
    add: doing(({ update }) => update(countsOf(peer), 'sum', addOne))
  }))
  await cluster.run(5000)
  await answerTo('add')
  await cluster.run(10_000)
  // A request is one deeper than the deepest that had its reply when it was sent.
  const depths = new Map<number, number>()
  let [deepest, ofAnswer] = [0, 0]
  cluster.observer = {
    sent: (from, to, message) => {
      if (!('id' in message) || typeof message.id !== 'number') return
      if (to === backEnd) deepest = Math.max(deepest, depths.get(message.id) ?? 0)
      if (from !== backEnd || !['fetch', 'fetch-range', 'forward-put'].includes(message.type))
        return
      depths.set(message.id, deepest + 1)
      if (message.type === 'forward-put' && keyText(message.key).startsWith('@actions:answers'))
        ofAnswer ||= deepest + 1
    }
  }
  await answerTo('add')
  // The page writes its inbox before these, and reads the changed entry after them.
  const ofPage = 2
  expect(ofAnswer).toBeGreaterThan(5)
  expect(ofAnswer + ofPage).toBeLessThanOrEqual(10)

  cluster.network.quality = { ...cluster.network.quality, delayMinMs: 0, delayMaxMs: 1 }
  const sinceMs = cluster.time.nowMs
  for (let count = 0; count < 20; count++) await answerTo('add')
  // The pages of a busy list are 100 ms apart.
  expect((cluster.time.nowMs - sinceMs) / 20).toBeLessThan(80)
  expect(stage.failures).toEqual([])
})

test('a few actions that are sent together enter the inbox by one write, and leave it by one', async () => {
  const { cluster, serve, actions, state } = await openShop()
  serve(({ peer }) => ({ add: doing(({ update }) => update(countsOf(peer), 'sum', addOne)) }))
  await cluster.run(5000)
  let writes = 0
  cluster.observer = {
    sent: (_from, _to, message) => {
      if (message.type === 'forward-put' && keyText(message.key).startsWith('@actions:inbox'))
        writes += 1
    }
  }
  for (let count = 0; count < 5; count++) void actions().send('add', null)
  await cluster.run(10_000)
  expect([state().waiting, writes]).toEqual([[], 2])
})

test('a start reads no more for long inputs of devices that have left than for short ones', async () => {
  const bytesOfStart = async (letters: number): Promise<number> => {
    const { stage, cluster, serve, backEnds, passDays } = await openShop()
    const crowd = stage.addBackEnd(() => undefined)
    await cluster.run(3000)
    const { environment } = stage.process(crowd) ?? expect.unreachable()
    const send = (peer: Peer, at: number) =>
      new PageActions(environment, peer, senderOf(`user${at}`, crowd)).send(
        at % 2 === 0 ? 'form' : 'unfit',
        Array.from(environment.randomBytes(letters), byte => byte % 10).join('')
      )
    await cluster.ask(crowd, peer =>
      Promise.all(Array.from({ length: 20 }, (_, at) => send(peer, at)))
    )
    await cluster.stop(crowd)
    const definitions = {
      form: doing(() => undefined),
      unfit: { ...doing(() => undefined), input: z.null() }
    }
    const first = serve(() => definitions)
    await cluster.run(20_000)
    // A refusal keeps its input in the inbox for 12 hours, so that it outlasts a restore.
    await passDays(1, crowd)
    await cluster.stop(first)
    let [bytes, isForSecond] = [0, false]
    const second = serve(() => definitions)
    cluster.peer(second).clock.wallSkewMs = cluster.issuerSkewMs
    cluster.observer = {
      sent: (_from, to) => (isForSecond = to === second),
      framed: (_from, _message, length) => (bytes += isForSecond ? length : 0)
    }
    await cluster.run(10_000)
    expect(backEnds.get(second)?.metrics()['actions.current']).toBe(1)
    return bytes
  }
  const short = await bytesOfStart(10)
  expect(short).toBeGreaterThan(1000)
  expect(await bytesOfStart(10_000)).toBeLessThan(1.2 * short)
})
