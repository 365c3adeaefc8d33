/** The starter's model, for a page that skips its check, and with the data of the starter of 0.5.0. */
import { flag, record, register, text, type Peer } from 'dynamesh'
import { collectionsOf, ownId } from 'dynamesh/teams'
import { testApp } from 'dynamesh/testing'
import { expect, onTestFinished, test } from 'vitest'
import { model } from '../../../web/starter/model.ts'

const task = record({ title: text(), done: flag(), photo: register<null>(null) })
const comment = record({ task: text(), text: text() })
const asReleased = (peer: Peer) => ({
  tasks: peer.collection('tasks', { of: task }).in('flat'),
  comments: peer.collection('comments', { of: comment }).in('flat'),
  names: peer.collection('names', { of: text() }).in('flat')
})

test('a task from before the schema can be ticked off, and no page stores a long text now', async () => {
  const app = await testApp({ model })
  onTestFinished(app.stop)
  await app.teams.found('ada', 'Our flat', { id: 'flat' })
  await app.teams.add('flat', 'ben', 'helper')
  const long = 'a'.repeat(50_000)
  const old = { title: long, done: false, photo: null }
  await asReleased(app.peer).tasks.put('1', old)

  const { tasks } = collectionsOf((await app.logIn('ben')).peer, model).team('flat')
  await tasks.update('1', now => now && { ...now, done: true })
  expect((await asReleased(app.peer).tasks.get('1')).value).toEqual({ ...old, done: true })

  const changed = asReleased((await app.logIn('ada')).peer)
  for (const write of [
    () => changed.tasks.put('2', old),
    () => changed.comments.put(ownId('ada'), { task: '1', text: long }),
    () => changed.names.put(ownId('ada', 'name'), long)
  ])
    await expect(write()).rejects.toThrow(/Use at most \d+ characters/)
})
