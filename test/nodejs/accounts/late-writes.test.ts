import { expect, test } from 'vitest'
import { Tables } from '../../../src/bindings/accounts/tables.ts'
import { realSurroundings } from '../../../src/support/surroundings.ts'
import { startPeer } from '../../setup/peers.ts'

test("a crashed server's last write brings no ended login back, and is then deleted", async () => {
  const peer = await startPeer()
  const tables = new Tables({ peer, surroundings: realSurroundings, name: 'main' }, new Map())
  const key = ['@accounts:main:session', 'one'] as const
  await tables.insert('session', { id: 'one' })
  const { context, texts } = await peer.get(key)
  expect(await tables.remove('session', 'one', [])).toEqual({ id: 'one' })
  await peer.put(key, context, texts[0] ?? '')
  expect(await tables.first('session', [{ field: 'id', value: 'one' }])).toBeUndefined()
  expect((await peer.get(key)).values).toEqual([])
})
