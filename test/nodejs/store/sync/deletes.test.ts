import { describe, expect, test } from 'vitest'
import { asContext, json, type Peer } from '../../../../src/entry/nodejs.ts'
import { errorOf, nextEvent, reachableMembers, startCluster, until } from '../../../setup/peers.ts'

const text = { codec: json<string>(), merge: (values: readonly string[]) => values.join() }

/**
 * Deletes a value that only an unreachable peer has. Returns what is left after the network heals.
 */
async function deleteUnmet(
  remove: (peer: Peer, context: Uint8Array) => Promise<{ readonly existed: boolean }>
): Promise<unknown> {
  const [ada, ben] = await startCluster(3)
  if (ada === undefined || ben === undefined) return undefined
  ada.cutNetwork(true)
  await Promise.all([
    until(ada, () => reachableMembers(ada) === 1),
    until(ben, () => reachableMembers(ben) === 2)
  ])
  await ada.put(['notes', 'a'], undefined, '"secret"', { w: 1 })
  const { context } = await ada.get(['notes', 'a'], { r: 1 })
  const { existed } = await remove(ben, context)
  const delivered = nextEvent(ada, 'hint:delivered')
  ada.cutNetwork(false)
  await delivered
  return { existed, left: (await ben.get(['notes', 'a'], { r: 3 })).texts }
}

describe('a delete of a value that no reachable peer has', () => {
  test('is written when its context covers the value, which does not come back', async () => {
    expect(
      await deleteUnmet((peer, context) => peer.delete(['notes', 'a'], asContext(context)))
    ).toEqual({ existed: true, left: [] })
  })

  test('works the same through a collection, and with force', async () => {
    const removed = { existed: true, left: [] }
    expect(
      await deleteUnmet((peer, context) =>
        peer.collection('notes', text).delete('a', asContext(context))
      )
    ).toEqual(removed)
    expect(
      await deleteUnmet((peer, context) =>
        peer.delete(['notes', 'a'], asContext(context), { force: true })
      )
    ).toEqual(removed)
  })
})

describe('a delete', () => {
  test('retried with its request id gives the same result through every peer', async () => {
    const [ada, ben] = await startCluster(3)
    if (ada === undefined || ben === undefined) return
    const requestId = 'ab'.repeat(16)
    await ada.put('k', undefined, 'v')
    const { context } = await ada.get('k')
    for (const peer of [ada, ben, ada])
      expect(await peer.delete('k', context, { requestId })).toMatchObject({ existed: true })
    for (const peer of [ben, ada])
      expect(await peer.delete('k', undefined, { requestId, force: true })).toMatchObject({
        existed: true
      })
    expect((await ben.get('k')).siblings).toMatchObject([{ value: undefined }])
  })

  test('of a key that is already deleted or never existed writes nothing', async () => {
    const [ada, ben] = await startCluster(2)
    if (ada === undefined || ben === undefined) return
    await ada.put('k', undefined, 'v')
    const { context } = await ada.get('k')
    await ada.delete('k', context)
    expect(await ben.delete('k', context)).toMatchObject({ existed: false })
    expect(await ben.delete('never', (await ben.get('never')).context)).toMatchObject({
      existed: false
    })
    expect(ben.status().keys).toBe(1)
  })

  test('without a context is refused while there is a value', async () => {
    const [ada] = await startCluster(1)
    if (ada === undefined) return
    await ada.put('k', undefined, 'v')
    expect(await errorOf(() => ada.delete('k', undefined))).toMatchObject({
      code: 'ERR_CONTEXT_REQUIRED',
      outcome: 'none'
    })
  })
})
