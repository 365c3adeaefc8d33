/** What a page is told of its mailbox, and of its writes. */
import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import type { Peer } from '../../../../src/entry/public.ts'
import { mailboxGroup } from '../../../setup/groups/mailbox-group.ts'
import { add, state } from './calls.ts'

test('a later look into the mailbox is shown as syncing and receiving, and not as a start', async () => {
  const { cluster, relay, ada } = mailboxGroup()
  relay.delayMs = 200
  cluster.start(ada)
  await cluster.run(5000)
  const seen = new Set<string>()
  await cluster.ask(ada, async peer => {
    peer.group().subscribe(({ mailbox, isReceiving }) => {
      seen.add(`${mailbox} ${peer.status().mailboxes?.[0]?.state} ${isReceiving}`)
    })
  })
  relay.restart()
  await cluster.run(10_000)
  expect(seen).toContain('syncing syncing true')
  expect([...seen].join()).not.toContain('checking')
})

test.each(['a mailbox', 'a member'])('sent() waits until %s has the write', async holder => {
  const { cluster, relay, ada, ben } = mailboxGroup()
  relay.isAway = true
  cluster.start(ada)
  await cluster.ask(ada, add(['tea']))
  let isSent = false
  await cluster.ask(ada, async peer => void peer.sent().then(() => (isSent = true)))
  await cluster.run(30_000)
  expect(isSent).toBe(false)
  if (holder === 'a mailbox') relay.isAway = false
  else {
    cluster.start(ben)
    cluster.network.introduce([ada, ben])
  }
  await cluster.run(30_000)
  expect(isSent).toBe(true)
})

/** Ada has added the tea while the relay is away, and now calls `sent`. */
async function awaitingSent(...options: Parameters<Peer['sent']>) {
  const friends = mailboxGroup()
  const { cluster, relay, ada } = friends
  relay.isAway = true
  cluster.start(ada)
  await cluster.ask(ada, add(['tea']))
  const outcomes: unknown[] = []
  await cluster.ask(ada, async peer => {
    peer.sent(...options).then(
      () => outcomes.push('sent'),
      (error: unknown) => outcomes.push(error)
    )
  })
  return { ...friends, outcomes }
}

test('sent() gives up after a minute in which nobody takes the write, which still goes out', async () => {
  const { cluster, relay, ada, outcomes } = await awaitingSent()
  await cluster.run(55_000)
  // Her further writes are no progress.
  await cluster.ask(ada, add(['jam']))
  expect(outcomes).toEqual([])
  await cluster.run(10_000)
  expect(outcomes).toMatchObject([
    { code: 'ERR_UNSENT_WRITES', message: expect.stringContaining('are kept') as string }
  ])
  relay.isAway = false
  await cluster.run(10_000)
  expect(await cluster.ask(ada, state)).toMatchObject({ isInMailbox: true })
})

test.each([{ signal: new AbortController().signal }, { shared: true }])(
  'sent(%o) waits for as long as it takes',
  async options => {
    const { cluster, relay, outcomes } = await awaitingSent(options)
    await cluster.run(600_000)
    relay.isAway = false
    await cluster.run(10_000)
    expect(outcomes).toEqual(['sent'])
  }
)

test('sent() outlasts its minute while a slow upload goes on', async () => {
  const { cluster, lines, ada } = mailboxGroup()
  lines.set(ada, {
    delayMs: 50,
    bytesPerMs: 20,
    outage: () => undefined,
    answered: () => undefined
  })
  cluster.start(ada)
  let outcome: unknown
  await cluster.ask(ada, async peer => {
    for (let page = 0; page < 60; page++) await peer.put(`page ${page}`, null, randomBytes(50_000))
    peer.sent().then(
      () => (outcome = 'sent'),
      (error: unknown) => (outcome = error)
    )
  })
  await cluster.run(90_000)
  expect(outcome).toBeUndefined()
  await cluster.run(300_000)
  expect(outcome).toBe('sent')
})
