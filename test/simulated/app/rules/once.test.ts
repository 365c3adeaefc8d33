/** How often `apply` and its steps run, when back ends are slow, stop, crash or are restored. */
import { expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { requestFingerprintsMax } from '../../../../src/dynamo/core/limits.ts'
import { json } from '../../../../src/entry/public.ts'
import { addOne, countsOf, doing, openShop, taking } from './shop.ts'
import type { Process } from './stage.ts'

async function mailing(mailMs: number, seed?: string) {
  const shop = await openShop(seed)
  const runs: { id: string; at: PeerId; atMs: number }[] = []
  const definitionsFor = (process: Process) => ({
    mail: doing(({ id }) => {
      runs.push({ id, at: process.name, atMs: shop.cluster.time.nowMs })
      return taking(process, mailMs)
    })
  })
  return { ...shop, runs, start: () => shop.serve(definitionsFor) }
}

test('a slow apply runs once, while a back end starts and each server restarts', async () => {
  const { cluster, servers, start, send, isAnswered, runs } = await mailing(55_000)
  start()
  start()
  const id = await send('mail')
  await cluster.runUntil(() => runs.length > 0)
  start()
  for (const server of servers) {
    await cluster.stop(server)
    await cluster.run(3000)
    cluster.start(server)
    await cluster.run(10_000)
  }
  expect([await isAnswered(), runs.map(run => run.id)]).toEqual([true, [id]])
})

test.each(['backEnd.stop', 'peer.stop'])(
  'a rolling deploy by %s runs each apply once',
  async how => {
    const { cluster, backEnds, start, send, isAnswered, runs } = await mailing(2000, how)
    const running = [start(), start()]
    const ids: string[] = []
    for (let count = 0; count < 12; count++) ids.push(await send('mail'))
    for (let deploy = 0; deploy < 4; deploy++) {
      running.push(start())
      await cluster.run(700 * deploy)
      const old = running.shift() as PeerId
      if (how === 'backEnd.stop') await cluster.ask(old, async () => backEnds.get(old)?.stop())
      await cluster.stop(old)
    }
    expect([await isAnswered(), runs.map(run => run.id)]).toEqual([true, ids])
  }
)

test.each(['crashes', 'is cut off'])(
  'another back end takes over within ten seconds from one that %s',
  async how => {
    const { cluster, start, send, runs, cutOff } = await mailing(30_000)
    start()
    start()
    await send('mail')
    await cluster.runUntil(() => runs.length > 0)
    await cluster.run(5000)
    const [runner, failedMs] = [runs[0]?.at as PeerId, cluster.time.nowMs]
    if (how === 'crashes') cluster.crash(runner)
    else cutOff(runner)
    await cluster.runUntil(() => runs.length > 1)
    expect((runs[1]?.atMs ?? Infinity) - failedMs).toBeLessThan(10_000)
  }
)

test('an apply that has ended is not run again because its answer could not be written', async () => {
  const { cluster, serve, send, isAnswered, cutOff } = await openShop()
  let runs = 0
  const backEnd: PeerId = serve(() => ({ mail: doing(() => ++runs === 1 && cutOff(backEnd)) }))
  await send('mail')
  await cluster.run(40_000)
  cluster.heal()
  expect([await isAnswered(), runs]).toEqual([true, 1])
})

test('steps that have ended give their results to later runs, also on another back end', async () => {
  const { cluster, serve, answerTo } = await openShop()
  const [mails, results] = [[] as string[], [] as unknown[]]
  const definitionsFor = (process: Process) => ({
    order: doing(async ({ step }) => {
      for (const to of ['ada', 'ben'])
        results.push(await step(`mail ${to}`, () => ({ number: mails.push(to) })))
      const slow = step('slow', () => taking(process, 2000).then(() => void mails.push('cyd')))
      await Promise.all([slow, results.length === 2 && Promise.reject(new Error('no stock'))])
      if (results.length > 4) return
      cluster.time.after(0, () => cluster.crash(process.name))
      await new Promise(() => {})
    })
  })
  serve(definitionsFor)
  serve(definitionsFor)
  expect([await answerTo('order'), mails]).toEqual(['accepted', ['ada', 'ben', 'cyd']])
  expect(results).toEqual([1, 2, 1, 2, 1, 2].map(number => ({ number })))
})

test('a run that is out of time ends its step, and the next one goes on from there', async () => {
  const { serve, answerTo } = await openShop()
  const mails: number[] = []
  const definitionsFor = (process: Process) => ({
    invite: doing(async ({ step }) => {
      for (let guest = 0; guest < 10; guest++)
        await step(`mail ${guest}`, () => (mails.push(guest), taking(process, 9000)))
    })
  })
  serve(definitionsFor)
  serve(definitionsFor)
  expect([await answerTo('invite'), mails]).toEqual(['accepted', [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]])
})

test('a second step of one name fails, and is not taken for the first', async () => {
  const { stage, cluster, serve, send } = await openShop()
  const paid: string[] = []
  serve(() => ({
    pay: doing(({ step }) =>
      Promise.all(['ada', 'ben'].map(to => step('pay', () => paid.push(to))))
    )
  }))
  await send('pay')
  await cluster.runUntil(() => stage.failures.length > 1)
  expect(stage.failures[1]?.error).toMatchObject({ code: 'ERR_OPTIONS' })
  expect(paid).toEqual(['ada'])
})

/** The first run of `apply` ends after its step, as `how` says. Later runs call `use` with the result. */
async function repeatedWith(
  how: 'throws' | 'crashes',
  result: unknown,
  use: (result: unknown) => unknown
) {
  const shop = await openShop()
  const counts = { steps: 0, runs: 0 }
  const definitionsFor = (process: Process) => ({
    order: doing(async ({ step }) => {
      const given = await step('render', () => (counts.steps++, result))
      if (++counts.runs > 1) return use(given)
      expect(given).toBe(result)
      if (how === 'throws') throw new Error('no stock')
      shop.cluster.time.after(0, () => shop.cluster.crash(process.name))
      return new Promise(() => {})
    })
  })
  shop.serve(definitionsFor)
  if (how === 'crashes') shop.serve(definitionsFor)
  return { ...shop, counts }
}

test.for([
  ['crashes', 80_000],
  ['throws', 2_000_000]
] as const)('after a run that %s, the next gets a PDF of %i bytes', async ([how, bytes]) => {
  const [pdf, mailed] = [Buffer.alloc(bytes, 200), [] as unknown[]]
  const { answerTo, counts } = await repeatedWith(how, pdf, given => mailed.push(given))
  expect([await answerTo('order'), counts.steps]).toEqual(['accepted', 1])
  expect(mailed.map(given => Buffer.isBuffer(given) && pdf.equals(given))).toEqual([true])
})

test('a run that changes a result and fails leaves the next run the true result', async () => {
  class User {
    credit = 100
    readonly name: string
    constructor(name: string) {
      this.name = name
    }
  }
  const { serve, answerTo } = await openShop()
  const paid: string[] = []
  let runs = 0
  serve(() => ({
    order: doing(async ({ step }) => {
      runs += 1
      const users = await step('find', () => ['ada', 'ben', 'cy'].map(name => new User(name)))
      for (let user = users.shift(); user !== undefined; user = users.shift()) {
        const { name } = user
        const credit = (user.credit += 20)
        await step(`pay ${name}`, () => {
          if (name === 'ben' && runs === 1) throw new Error('The bank is busy.')
          paid.push(`${name} ${credit}`)
        })
      }
    })
  }))
  expect([await answerTo('order'), paid]).toEqual(['accepted', ['ada 120', 'ben 120', 'cy 120']])
})

const hugeResponse = { body: 'x'.repeat(300_000) }

test('a result that cannot be recorded is reported, and fails no run that does not use it', async () => {
  const { stage, answerTo, counts } = await repeatedWith('crashes', hugeResponse, () => undefined)
  expect([await answerTo('order'), counts.steps]).toEqual(['accepted', 1])
  expect(stage.failures[0]?.error).toMatchObject({ code: 'ERR_VALUE_NOT_SERIALIZABLE' })
})

test('a run that uses a result which was not recorded fails, even if it catches the error', async () => {
  const { cluster, stage, send, state, counts } = await repeatedWith(
    'crashes',
    hugeResponse,
    given =>
      Promise.resolve()
        .then(() => (given as typeof hugeResponse).body)
        .catch(() => undefined)
  )
  await send('order')
  await cluster.runUntil(() => state().stuck !== undefined)
  expect([state().stuck?.name, counts.steps]).toEqual(['order', 1])
  expect(stage.failures.at(-1)?.error).toMatchObject({ code: 'ERR_VALUE_NOT_SERIALIZABLE' })
})

test('an update counts once, though its entry has forgotten it while a later line kept failing', async () => {
  const { cluster, serve, send, isAnswered, onServer } = await openShop()
  const options = { codec: json<number>(), merge: 'last-write-wins' } as const
  let [runs, isMended] = [0, false]
  serve(({ peer }) => ({
    order: doing(async ({ update }) => {
      await update(peer.collection('plain', options), 'sum', addOne)
      runs += 1
      if (!isMended) throw new Error('no mail')
    })
  }))
  await send('order')
  await cluster.runUntil(() => runs > 2)
  // A value without a data type remembers far fewer requests than a counter does.
  const others = requestFingerprintsMax / 32
  for (let count = 0; count < others; count++)
    await onServer(peer => peer.collection('plain', options).update('sum', addOne))
  isMended = true
  await isAnswered()
  const { value } = await onServer(peer => peer.collection('plain', options).get('sum'))
  expect(value).toBe(others + 1)
})

test('a restore of two backups runs nothing that was done, and then what was open', async () => {
  const old = await openShop('old')
  const mails: string[] = []
  const definitionsFor = ({ peer }: Process) => ({
    mail: doing(({ id, update }) => (mails.push(id), update(countsOf(peer), 'sum', addOne)))
  })
  const { backUp } = old
  const done = await old.send('mail')
  old.cutOff(old.device)
  // As the backup of a server that owns the inbox, and not the answers.
  const withInbox = await backUp()
  const backEnd = old.serve(definitionsFor)
  await old.cluster.runUntil(() => mails.length > 0)
  await old.cluster.ask(backEnd, async () => old.backEnds.get(backEnd)?.stop())
  old.cluster.heal()
  const open = await old.send('mail')
  await old.cluster.run(3000)
  const withAnswer = await backUp()

  const { cluster, device, serve, onServer, sum } = await openShop('new')
  cluster.crash(device)
  serve(definitionsFor)
  await cluster.run(5000)
  for (const backup of [withInbox, withAnswer]) {
    await onServer(peer => peer.import(backup, { stale: 'restore' }))
    await cluster.run(10_000)
  }
  await cluster.run(20_000)
  expect([mails, await sum()]).toEqual([[done, open], 2])
})

test('an update that has changed nothing is not made again to a later value', async () => {
  const { cluster, serve, send, isAnswered, sum } = await openShop()
  let mails = 0
  const backEnd = serve(process => ({
    reset: doing(async ({ update, step }) => {
      await update(countsOf(process.peer), 'sum', count => count && 0)
      await step('mail', async () => {
        if (++mails > 1) return
        await taking(process, 5000)
        throw new Error('The mail server is down.')
      })
    })
  }))
  await send('reset')
  await cluster.runUntil(() => mails > 0)
  await cluster.ask(backEnd, peer => countsOf(peer).update('sum', addOne))
  expect([await isAnswered(), mails, await sum()]).toEqual([true, 2, 1])
})
