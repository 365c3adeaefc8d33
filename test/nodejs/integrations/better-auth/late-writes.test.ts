import { expect, test } from 'vitest'
import { Tables } from '../../../../src/integrations/better-auth/tables.ts'
import type { Peer } from '../../../../src/entry/nodejs.ts'
import { realEnvironment } from '../../../../src/store/support/environment.ts'
import { startPeer } from '../../../setup/peers.ts'

test("a crashed server's last write brings no ended login back, and is then deleted", async () => {
  const peer = await startPeer()
  const tables = new Tables({ peer, environment: realEnvironment, name: 'main' }, new Map())
  const key = ['@accounts:main:session', 'one'] as const
  await tables.insert('session', { id: 'one' })
  const { context, texts } = await peer.get(key)
  expect(await tables.remove('session', 'one', [])).toEqual({ id: 'one' })
  await peer.put(key, context, texts[0] ?? '')
  expect(await tables.first('session', [{ field: 'id', value: 'one' }])).toBeUndefined()
  expect((await peer.get(key)).values).toEqual([])
})

test('a token that is used while its writer is paused is not added again', async () => {
  const peer = await startPeer()
  const open = (through: Peer) =>
    new Tables({ peer: through, environment: realEnvironment, name: 'main' }, new Map())
  const used: unknown[] = []
  const pausing = new Proxy(peer, {
    get:
      (real, name: 'put') =>
      (...all: Parameters<Peer['put']>) => {
        const result = real[name](...all)
        const isProposal =
          name === 'put' && (all[2] as string).includes('"row"') && used.length === 0
        return isProposal
          ? result
              .then(async () => used.push(await open(peer).remove('token', 'one', [])))
              .then(() => result)
          : result
      }
  })
  await expect(open(pausing).insert('token', { id: 'one' })).rejects.toMatchObject({
    code: 'ERR_CONFLICT'
  })
  expect([used, await open(peer).first('token', [])]).toEqual([[{ id: 'one' }], undefined])
})
