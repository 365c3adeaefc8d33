/** What a page is told of its mailbox, and of its writes. */
import { expect, test } from 'vitest'
import { mailboxGroup } from '../../../setup/groups/mailbox-group.ts'
import { add } from './calls.ts'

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
