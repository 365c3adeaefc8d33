/** Who is told that she has the whole list, after a relay has lost its disk. */
import { expect, test } from 'vitest'
import { collected } from '../../../setup/collected.ts'
import { mailboxGroup } from '../../../setup/groups/mailbox-group.ts'
import { add, ids, state } from './calls.ts'

test('the items of newcomers do not pass for the list until a member has refilled the mailbox', async () => {
  const { group, relay, options, invite, ada } = mailboxGroup()
  const invited = { ...options, invited: true }
  const [cy, dee] = [invite(invited), invite(invited)]
  await group.visit([ada], add(['map']))
  relay.restart(new Map())
  await group.visit([cy], add(['of Cy']))
  await group.visit([dee], add(['of Dee']))
  for (const friend of [cy, dee])
    expect(await group.visit([friend], state)).toMatchObject({
      firstSync: 'none',
      isInMailbox: true
    })
  await group.meet(ada)
  expect(await group.visit([dee], state)).toMatchObject({ firstSync: 'complete' })
  expect(await group.visit([dee], ids)).toEqual(['map', 'of Cy', 'of Dee'])
})

test('a device that has imported a backup is complete, and so is whoever syncs with it', async () => {
  const { group, relay, options, invite, ada, ben } = mailboxGroup()
  const invited = { ...options, invited: true }
  const newPhone = invite(invited)
  await group.visit([ada], add(['map']))
  const file = await group.visit([ada], async peer => {
    const chunks: Uint8Array[] = []
    for await (const chunk of peer.export()) chunks.push(chunk)
    return Buffer.concat(chunks)
  })
  relay.restart(new Map())
  await group.visit([newPhone], peer => peer.import(file))
  for (const friend of [ben, newPhone])
    expect(await group.visit([friend], state)).toMatchObject({ firstSync: 'complete' })
})

test('a newcomer who has met nobody gets a backup only if she allows an incomplete one', async () => {
  const { group, options, invite } = mailboxGroup()
  const invited = { ...options, invited: true }
  await group.visit([invite(invited)], async peer => {
    await expect(collected(peer.export())).rejects.toMatchObject({
      code: 'ERR_BACKUP_INCOMPLETE'
    })
    expect(await collected(peer.export({ allowIncomplete: true }))).not.toEqual([])
  })
})
