/** An action does not run without a write that was unsent when the action was made. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineAction } from '../../../../src/app/actions/definition.ts'
import type { Actions } from '../../../../src/app/actions/types.ts'
import { text, type Peer } from '../../../../src/entry/public.ts'
import { Stage } from './stage.ts'

const linesOf = (peer: Peer) => peer.collection('lines', { of: text() })
const problemsOf = (peer: Peer) =>
  peer
    .parts()
    .snapshot()
    .flatMap(({ work }) => work.snapshot().problems)

/** Ada is offline, and her list of lines is full, which only the servers know. */
async function offline() {
  const stage = new Stage({ partitions: 8 })
  const { cluster } = stage
  await stage.addServers(3)
  const ran: string[] = []
  const backEnd = stage.addBackEnd(process =>
    stage.serve(process, {
      submit: defineAction({ input: z.string(), decide: name => ran.push(name), apply() {} })
    })
  )
  let page: Actions | undefined
  const grants = [{ prefix: 'lines', read: true, write: true, itemsMax: 1 }]
  const device = stage.addDevice('ada', grants, (_process, actions) => (page = actions))
  await cluster.run(5000)
  await cluster.ask(backEnd, peer => linesOf(peer).put('hotel', '120', { w: 3 }))
  cluster.network.isolate(device)
  await cluster.run(30_000)
  const actions = () => page ?? expect.unreachable()
  const ask = <Result>(work: (peer: Peer) => Promise<Result>) => cluster.ask(device, work)
  const reconnect = async () => {
    cluster.network.reconnect(device)
    await cluster.runUntil(() => actions().live().snapshot().waiting.length === 0)
  }
  const reload = async () => {
    cluster.crash(device)
    cluster.start(device)
    await cluster.runUntil(() => stage.process(device) !== undefined)
    await cluster.run(1000)
  }
  const submit = (name: string) => actions().send('submit', name)
  return { cluster, ran, actions, ask, reconnect, reload, submit }
}

test.for([false, true])(
  'an action fails with its refused write, and a retry runs it (after a reload: %s)',
  async isReloaded => {
    const { cluster, ran, ask, reconnect, reload, submit } = await offline()
    await ask(async peer => {
      await submit('earlier')
      await linesOf(peer).put('taxi', '30')
      await submit('report')
      // This write takes the place of the one that the action has followed.
      await linesOf(peer).put('taxi', '35')
    })
    if (isReloaded) await reload()
    await reconnect()
    expect(ran).toEqual(['earlier'])
    const problems = await ask(async peer => problemsOf(peer))
    expect(problems.map(({ reason }) => reason)).toEqual([
      expect.stringContaining('the entry "taxi" of the list "lines"')
    ])

    if (isReloaded) await reload()
    await ask(async peer => problemsOf(peer)[0]?.retry())
    await cluster.runUntil(() => ran.length > 1)
    expect(ran).toEqual(['earlier', 'report'])
  }
)

test('a failed action holds no later one back', async () => {
  const { ran, actions, ask, reconnect, submit } = await offline()
  await ask(async peer => {
    await linesOf(peer).put('taxi', '30')
    await submit('report')
  })
  await reconnect()
  await ask(async () => actions().answer(await submit('later')))
  expect(ran).toEqual(['later'])
  expect(actions().live().snapshot().refused).toMatchObject([{ input: 'report', code: 'failed' }])
})

test('an action fails if its refused write is discarded while it waits for other work', async () => {
  const { ran, actions, ask, reconnect, submit } = await offline()
  await ask(async peer => {
    const discarded = Promise.withResolvers<void>()
    peer.refused().subscribe(([write]) => write && discarded.resolve(write.discard()))
    const unsent = { state: 'saved here', unsent: 1, refused: 0, problems: [] } as const
    const work = { snapshot: () => unsent, subscribe: () => () => undefined }
    peer.addPart({ kind: 'scan', name: 'scans', work, sent: () => discarded.promise })
    await linesOf(peer).put('taxi', '30')
    await submit('report')
    await submit('copy')
  })
  await reconnect()
  expect(ran).toEqual([])
  expect(actions().live().snapshot().refused).toHaveLength(2)
})
