/** What goes wrong in the queues of jobs and of offline edits that apps run, tried on actions. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { actionGrants } from '../../../../src/app/actions/calls.ts'
import { defineAction, refuse } from '../../../../src/app/actions/definition.ts'
import { PageActions } from '../../../../src/app/actions/page.ts'
import type { Actions } from '../../../../src/app/actions/types.ts'
import { agreeIn } from '../../../../src/app/agree/agree.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { pause } from '../../../../src/store/support/pause.ts'
import { senderOf } from '../../../../src/app/keys/action-keys.ts'
import { addOne, countsOf, doing, openShop } from './shop.ts'
import type { Process } from './stage.ts'

const adding = ({ peer }: Process) => ({
  add: doing(({ update }) => update(countsOf(peer), 'sum', addOne))
})

test('during a deployment, the new back end answers what the old one does not know', async () => {
  const { cluster, serve, answerTo, sum } = await openShop()
  for (let count = 0; count < 3; count++) serve(() => ({ other: doing(() => undefined) }))
  serve(adding)
  await cluster.run(5000)
  expect([await answerTo('add'), await answerTo('add'), await sum()]).toEqual([
    'accepted',
    'accepted',
    2
  ])
})

test('an error of decide that says retryable refuses nothing during an outage', async () => {
  const { cluster, serve, answerTo } = await openShop()
  const away = Object.assign(new Error('The database is starting.'), { retryable: true })
  const backAtMs = cluster.time.nowMs + 60_000
  const decide = () => (cluster.time.nowMs < backAtMs ? Promise.reject(away) : null)
  serve(() => ({ ask: defineAction({ input: z.null(), decide, apply() {} }) }))
  expect(await answerTo('ask')).toBe('accepted')
})

test('two tabs keep the order of their actions, and each hears an answer that the other has tidied up', async () => {
  const { stage, cluster, device, actions, serve, isAnswered, cutOff } = await openShop()
  const { environment, peer } = stage.process(device) ?? expect.unreachable()
  const tabs = [actions(), new PageActions(environment, peer, senderOf('ada', device))]
  const applied: number[] = []
  const apply = (at: number) => applied.push(at)
  serve(() => ({ note: defineAction({ input: z.number(), decide: at => at, apply }) }))
  await cluster.run(3000)
  cutOff(device)
  const ids: string[] = []
  for (let at = 0; at < 6; at++) {
    cluster.peer(device).clock.wallSkewMs = -at * 3_600_000
    ids.push(await cluster.ask(device, () => (tabs[at % 2] as Actions).send('note', at)))
  }
  cluster.heal()
  expect(await isAnswered()).toBe(true)
  await cluster.run(5000)
  for (const tab of tabs)
    await cluster.ask(device, () => Promise.all(ids.map(id => tab.answer(id))))
  expect(applied).toEqual([0, 1, 2, 3, 4, 5])
})

test('an action counts once if its device hears nothing of its upload', async () => {
  const { cluster, servers, device, serve, send, isAnswered, sum } = await openShop()
  serve(adding)
  await cluster.run(3000)
  for (const server of servers) cluster.network.block(server, device)
  await send('add')
  await cluster.run(60_000)
  cluster.heal()
  expect([await isAnswered(), await sum()]).toEqual([true, 1])
})

test('a step counts once if apply catches its failure and tries it again', async () => {
  const { cluster, servers, serve, answerTo, sum } = await openShop()
  let [calls, repetitions] = [0, 0]
  const backEnd = serve(({ peer, environment }) => ({
    add: doing(async ({ update }) => {
      const step = () =>
        update(countsOf(peer), 'sum', count => {
          // The write arrives, and its acknowledgements do not.
          if (++calls === 1) for (const server of servers) cluster.network.block(server, backEnd)
          return addOne(count)
        })
      await step().catch(async () => {
        repetitions += 1
        cluster.heal()
        await pause(environment, 20_000, new AbortController().signal)
        await step()
      })
    })
  }))
  expect([await answerTo('add'), repetitions, await sum()]).toEqual(['accepted', 1, 1])
})

test('actions outlast a reload and an outage of all servers, and need no further send', async () => {
  const { cluster, servers, device, actions, serve, send, isAnswered, sum } = await openShop()
  serve(adding)
  await cluster.run(3000)
  for (const server of servers) cluster.crash(server)
  const id = await send('add')
  await cluster.restart(device)
  await cluster.run(100)
  const shown = actions().live().snapshot()
  await cluster.run(90_000)
  expect(shown).toMatchObject({ waiting: [{ id }], error: undefined })
  for (const server of servers) cluster.start(server)
  expect([await isAnswered(), await sum()]).toEqual([true, 1])
})

test('an apply that never returns is run again', async () => {
  const { stage, serve, answerTo } = await openShop()
  let runs = 0
  serve(() => ({ hang: doing(() => ++runs === 1 && new Promise(() => {})) }))
  expect(await answerTo('hang')).toBe('accepted')
  expect(stage.failures).toMatchObject([{ stage: 'apply' }])
})

function seats(before: () => unknown = () => undefined, after = (): void => undefined) {
  let booking = ''
  return {
    book: defineAction({
      input: z.null(),
      async decide(_input, { claim }) {
        await before()
        return (await claim('seat').finally(after)) ? null : refuse('It is taken.')
      },
      apply: (_plan, { id }) => void (booking = id)
    }),
    cancel: defineAction({
      input: z.null(),
      decide: (_input, { release }) => release('seat', booking),
      apply() {}
    }),
    cancelInHaste: defineAction({
      input: z.null(),
      decide: (_input, { release }) => void release('seat', booking),
      apply() {}
    })
  }
}

test('a stalled attempt that wakes up does not take back a claim that has been released', async () => {
  const { cluster, serve, send, answerTo } = await openShop()
  const late = Promise.withResolvers<void>()
  let attempt: 'none' | 'stalled' | 'over' = 'none'
  const stall = () => attempt === 'none' && ((attempt = 'stalled'), late.promise)
  serve(() => seats(stall, () => (attempt = 'over')))
  await send('book')
  await cluster.runUntil(() => attempt === 'stalled')
  serve(() => seats())
  expect(await answerTo('cancel')).toBe('accepted')
  late.resolve()
  expect(await cluster.runUntil(() => attempt === 'over')).toBe(true)
  expect([await answerTo('book'), await answerTo('book')]).toEqual(['accepted', 'rule'])
})

test('a release counts although decide has not awaited it', async () => {
  const { serve, answerTo } = await openShop()
  serve(() => seats())
  const answers = [await answerTo('book'), await answerTo('cancelInHaste'), await answerTo('book')]
  expect(answers).toEqual(['accepted', 'accepted', 'accepted'])
})

test('a back end stops in the middle of an action while no server answers, and another completes it', async () => {
  const { cluster, backEnds, serve, send, isAnswered, sum, cutOff } = await openShop()
  let isBegun = false
  const first = serve(({ peer }) => ({
    add: doing(({ update }) => {
      isBegun = true
      cutOff(first)
      return update(countsOf(peer), 'sum', addOne)
    })
  }))
  await send('add')
  await cluster.runUntil(() => isBegun)
  await cluster.ask(first, async () => backEnds.get(first)?.stop())
  cluster.heal()
  serve(adding)
  expect([await isAnswered(), await sum()]).toEqual([true, 1])
})

test('eight back ends that keep asking for numbers all get them, and none is skipped', async () => {
  const { stage, cluster, serve } = await openShop()
  const backEnds = Array.from({ length: 8 }, () => serve(adding))
  await cluster.run(5000)
  const numbers: number[] = []
  await cluster.ask(backEnds[0] as PeerId, () =>
    Promise.all(
      backEnds.map(async name => {
        const { environment, peer } = stage.process(name) ?? expect.unreachable()
        for (let count = 0; count < 8; count++)
          numbers.push(await agreeIn<number>(environment, peer, 'last', addOne))
      })
    )
  )
  expect(numbers.toSorted((a, b) => a - b)).toEqual(Array.from({ length: 64 }, (_, at) => at + 1))
})

test('an action whose decide crashes each back end is refused, and the next one runs', async () => {
  const { stage, cluster, serve, answerTo } = await openShop()
  let crashes = 0
  const definitionsFor = (process: Process) => {
    const decide = () => {
      crashes += 1
      cluster.time.after(0, () => cluster.crash(process.name))
      cluster.time.after(2000, () => cluster.start(process.name))
      return new Promise(() => {})
    }
    return { ...adding(process), crash: defineAction({ input: z.null(), decide, apply() {} }) }
  }
  serve(definitionsFor)
  serve(definitionsFor)
  expect([await answerTo('crash'), await answerTo('add')]).toEqual(['failed', 'accepted'])
  expect(crashes).toBeLessThanOrEqual(10)
  expect(stage.failures.at(-1)).toMatchObject({ stage: 'decide', action: { name: 'crash' } })
})

test('a slow decide is not taken for a crash, though ten back ends are in it at once', async () => {
  const { serve, answerTo } = await openShop()
  const never = new AbortController().signal
  for (let count = 0; count < 10; count++)
    serve(({ environment }) => {
      const decide = () => pause(environment, 50_000, never)
      return { slow: defineAction({ input: z.null(), decide, apply() {} }) }
    })
  expect(await answerTo('slow')).toBe('accepted')
})

test.each([
  ['has never read its inbox', 0],
  ['has read its inbox', 3000]
])(
  'a page that %s is told when its waiting action loses its grants, and goes on when they are back',
  async (_, readingMs) => {
    const { stage, cluster, device, serve, sum, cutOff } = await openShop()
    serve(adding)
    let isGranted = true
    const bob: PeerId = cluster.admit(
      () => ({ grants: isGranted ? actionGrants('bob', bob) : [{ prefix: 'other', read: true }] }),
      { durable: false, isEntrance: false }
    )
    await cluster.run(3000)
    const { environment } = stage.process(device) ?? expect.unreachable()
    const page = await cluster.ask(
      bob,
      async peer => new PageActions(environment, peer, senderOf('bob', bob))
    )
    if (readingMs > 0) await cluster.run(readingMs)
    cutOff(bob)
    const id = await cluster.ask(bob, () => page.send('add', null))
    isGranted = false
    await cluster.ask(bob, peer => peer.renewTicket())
    cluster.heal()
    await cluster.runUntil(() => page.live().snapshot().error !== undefined)
    expect(await cluster.runUntil(() => page.sync().snapshot() === 'refused')).toBe(true)
    expect(page.live().snapshot()).toMatchObject({ waiting: [], error: { code: 'ERR_FORBIDDEN' } })
    isGranted = true
    await cluster.ask(bob, peer => peer.renewTicket().then(() => page.answer(id)))
    expect(await sum()).toBe(1)
  }
)

test('a page whose ticket has never had the grants is told so before it sends anything', async () => {
  const { stage, cluster, device } = await openShop()
  const bob = await cluster.client({ grants: [{ prefix: 'other', read: true }] })
  const { environment } = stage.process(device) ?? expect.unreachable()
  const page = await cluster.ask(
    bob,
    async peer => new PageActions(environment, peer, senderOf('bob', bob))
  )
  const codes: unknown[] = []
  page.live().subscribe(({ error }) => codes.push(error?.code))
  await cluster.run(10_000)
  expect(codes.slice(codes.indexOf('ERR_FORBIDDEN'))).toEqual(['ERR_FORBIDDEN'])
})
