/** A mailbox that is full or erased tells the page so, and loses nothing. */
import { expect, test } from 'vitest'
import { mailboxGroup } from '../../../setup/groups/mailbox-group.ts'
import { add, ids, numbered, remove, state } from './calls.ts'

const [old, fresh] = [numbered('old', 28), numbered('new', 10)]

async function withFullMailbox() {
  const friends = mailboxGroup()
  const { group, relay, ada } = friends
  relay.limits = { mailboxBytesMax: 300_000 }
  relay.restart()
  await group.visit([ada], add(old, 10_000))
  await group.visit([ada], add(fresh, 10_000))
  expect(await group.visit([ada], state)).toMatchObject({ mailbox: 'full', isInMailbox: false })
  return friends
}

test('a full mailbox names its quota, and is sent what it refuses once in nine minutes', async () => {
  const { group, relay, ada } = await withFullMailbox()
  relay.uploadedBytes = 0
  const { mailboxes } = await group.visit([ada], async peer => peer.status(), 270_000)
  expect(mailboxes).toMatchObject([{ state: 'full', problem: expect.stringMatching(/300,?000/) }])
  expect(relay.uploadedBytes).toBeLessThan(120_000)
})

test.each(['the writer', 'a friend'])('deletes of %s make room for what waits', async who => {
  const { group, ada, ben, cy } = await withFullMailbox()
  const deleted = old.filter((_, at) => at % 5 < 2)
  await group.visit([who === 'a friend' ? ben : ada], remove(deleted))
  expect(await group.visit([ada], state)).toMatchObject({ mailbox: 'synced', isInMailbox: true })
  const kept = old.filter(id => !deleted.includes(id))
  expect(await group.visit([cy], ids)).toEqual([...fresh, ...kept])
})

test('a delete waits while the put of its move has no room', async () => {
  const { group, relay, ada, ben } = await withFullMailbox()
  await group.visit([ada], add(['the moved one'], 10_000))
  await group.visit([ada], remove(['old-0000']))
  expect(await group.visit([ben], ids)).toContain('old-0000')
  relay.limits = {}
  relay.restart()
  await group.meet(ada)
  expect(await group.visit([ben], ids)).toEqual([...fresh, ...old.slice(1), 'the moved one'])
})

test('an erased mailbox stays empty until a member refills it', async () => {
  const { group, relay, ada, ben, cy } = mailboxGroup()
  await group.visit([ben], add(['map'], 10_000))
  await group.visit([ada], peer => peer.eraseMailbox())
  expect(await group.visit([ben], state)).toMatchObject({ mailbox: 'erased', isInMailbox: false })
  await group.visit([ben], add(['tent'], 10_000))
  expect(relay.storedBytes).toBeLessThan(1000)
  expect(await group.visit([cy], ids)).toEqual([])
  expect(await group.visit([cy], state)).toMatchObject({ firstSync: 'none' })

  await group.visit([ada], peer => peer.refillMailbox())
  expect(await group.visit([cy], ids)).toEqual(['map'])
  await group.meet(ben)
  expect(await group.visit([cy], ids)).toEqual(['map', 'tent'])
})

test('erasing rejects while the relay is away, and works on a mailbox that cannot be read', async () => {
  const { group, relay, link, ada, ben } = mailboxGroup()
  await group.visit([ben], add(['map'], 10_000))
  relay.isAway = true
  const error = await group.visit([ada], peer =>
    peer.eraseMailbox().catch((cause: unknown) => cause)
  )
  expect(error).toMatchObject({ code: 'ERR_MAILBOX' })
  relay.isAway = false
  link.tamper = () => ({ read: async () => Uint8Array.of(1) })
  await group.visit([ada], peer => peer.eraseMailbox())
  expect(relay.storedBytes).toBeLessThan(1000)
})
