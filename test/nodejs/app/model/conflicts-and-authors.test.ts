/** The server's checks of a model know the stored form of `multiValue` and `authored`, and its history knows conflicts. */
import { expect, onTestFinished, test } from 'vitest'
import {
  authored,
  multiValue,
  number,
  record,
  text,
  type Peer
} from '../../../../src/entry/public.ts'
import { collectionsOf, defineModel, historyOf } from '../../../../src/entry/teams.ts'
import { testApp } from '../../../../src/entry/testing.ts'

const cost = authored(record({ title: text(), price: multiValue(number()) }))
const model = defineModel({
  collections: { costs: { of: cost } },
  roles: { boss: { costs: 'write', members: 'manage' }, buyer: { costs: { edit: ['price'] } } }
})

test('a limited role becomes the author of its field, and a value of a wrong type is refused', async () => {
  const app = await testApp({ model })
  onTestFinished(() => app.stop())
  await app.teams.found('ada', 'Flat', { id: 'flat' })
  await app.teams.add('flat', 'ben', 'buyer')
  const { costs } = collectionsOf(app.peer, model).team('flat')
  await costs.put('1', { title: 'Pizza', price: { value: 9 } })
  const { peer } = await app.logIn('ben')
  await collectionsOf(peer, model)
    .team('flat')
    .costs.update('1', old => old && { ...old, price: { value: 11 } }, { w: 1 })
  expect(await costs.get('1')).toMatchObject({
    value: { price: { value: 11 } },
    lastChange: { writer: peer.peerId }
  })
  const forged = defineModel({
    collections: { costs: { of: record({ price: multiValue(text()) }) } },
    roles: { buyer: { costs: 'write', members: 'manage' } }
  })
  const modified = collectionsOf(peer, forged).team('flat').costs
  await expect(
    modified.update('1', () => ({ price: { value: 'free' } }), { w: 1 })
  ).rejects.toMatchObject({ code: 'ERR_REJECTED' })
})

test.each([{}, { note: 'hot' }])(
  'an edit that arrives as a conflict is recorded, beside %o',
  async more => {
    const logged = defineModel({
      collections: { items: { of: record({ title: text(), note: text() }), history: true } },
      public: { items: 'write' }
    })
    const items = (peer: Peer) => collectionsOf(peer, logged).everyone.items
    const app = await testApp({ model: logged })
    onTestFinished(() => app.stop())
    const [ada, ben] = [(await app.logIn('ada')).peer, (await app.logIn('ben')).peer]
    await items(ada).put('1', { title: 'Milk', note: '' })
    await items(ben).get('1')
    ben.cutNetwork(true)
    // Ada's title wins, because it is the later, or else the greater.
    await items(ben).update('1', old => old && { ...old, title: 'Oat', ...more })
    await items(ada).update('1', old => old && { ...old, title: 'Soy' })
    ben.cutNetwork(false)
    await ben.sent()
    await app.settled()
    expect((await items(app.peer).get('1')).value?.title).toBe('Soy')
    const lines = await historyOf(items(app.peer), '1').lines()
    expect(lines.map(({ user, before, after }) => [user, before?.title, after])).toEqual([
      ['ben', 'Soy', { title: 'Oat', ...more }],
      ['ada', 'Milk', { title: 'Soy' }],
      ['ada', undefined, { title: 'Milk', note: '' }]
    ])
  }
)
