/** Large values and small edits do not keep each other from the mailbox. */
import { expect, test } from 'vitest'
import { mailboxGroup } from '../../../setup/groups/mailbox-group.ts'
import { add, ids, items, numbered, remove } from './calls.ts'

test('a photo and a delete leave while their writer types faster than the relay answers', async () => {
  const { group, cluster, relay, ada, ben } = mailboxGroup()
  await group.visit([ada], add(['draft']))
  relay.delayMs = 150
  cluster.start(ada)
  for (let letter = 0; letter < 25; letter++) {
    await cluster.ask(ada, peer => items(peer).put('note', `${letter}`))
    if (letter === 5) await cluster.ask(ada, add(['photo'], 70_000))
    if (letter === 6) await cluster.ask(ada, remove(['draft']))
    await cluster.run(200)
  }
  cluster.crash(ada)
  expect(await group.visit([ben], ids)).toEqual(['note', 'photo'])
})

async function withRefusedFilm() {
  const friends = mailboxGroup()
  friends.relay.limits = { mailboxBytesMax: 100_000 }
  friends.relay.restart()
  await friends.group.visit([friends.ada], add(['film'], 120_000))
  return friends
}

test('a value that has no room does not hold up a smaller photo', async () => {
  const { group, ada, ben } = await withRefusedFilm()
  await group.visit([ada], add(['photo'], 60_000))
  expect(await group.visit([ben], ids)).toEqual(['photo'])
})

test('a value that has no room holds up neither other deletes nor compaction', async () => {
  const { group, cluster, relay, ada, ben } = await withRefusedFilm()
  const all = numbered('item', 22)
  await group.visit([ada], add(['a']))
  await group.visit([ada], remove(['a']))
  cluster.start(ada)
  for (const id of all) {
    await cluster.ask(ada, add([id]))
    await cluster.run(1000)
  }
  cluster.crash(ada)
  expect(await group.visit([ben], ids)).toEqual(all)
  expect(relay.requests.get('read')).toBeLessThanOrEqual(17)
})

test('a delete waits for a refused value that can be its move, and later puts wait with it', async () => {
  const { group, relay, ada, ben } = mailboxGroup()
  relay.limits = { mailboxBytesMax: 100_000 }
  relay.restart()
  await group.visit([ada], add(['draft', 'mistyped']))
  await group.visit([ada], async peer => {
    await add(['draft with a film'], 120_000)(peer)
    await remove(['draft'])(peer)
  })
  await group.visit([ada], remove(['mistyped']))
  await group.visit([ada], add(['corrected']))
  expect(await group.visit([ben], ids)).toEqual(['draft', 'mistyped'])
  relay.limits = {}
  relay.restart()
  await group.meet(ada)
  expect(await group.visit([ben], ids)).toEqual(['corrected', 'draft with a film'])
})
