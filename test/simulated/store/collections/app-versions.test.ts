/** Two versions of an app on one list, and what an app is told about its own mistakes. */
import { expect, test, vi } from 'vitest'
import {
  counter,
  flag,
  moveEntry,
  record,
  set,
  storedAs,
  text,
  type Peer
} from '../../../../src/entry/nodejs.ts'
import { checkJoinList } from '../../../../src/store/engine/input/options.ts'
import { ada, clusterOf } from '../../../setup/dynamo/cast.ts'

const first = record({ notes: text(), done: flag() })

async function withPeer(use: (peer: Peer) => Promise<void>): Promise<void> {
  await (await clusterOf(1)).ask(ada, use)
}

test('old and new tabs edit the same field under two names', () =>
  withPeer(async peer => {
    const old = peer.collection('drafts', { of: first })
    const renamed = record({ findings: storedAs('notes', text()), done: flag() })
    const current = peer.collection('drafts', { of: renamed })
    await current.put('1', { findings: 'fine', done: true })
    await old.update('1', draft => draft && { ...draft, notes: `not ${draft.notes}` })
    expect((await current.get('1')).value).toEqual({ findings: 'not fine', done: true })
    expect(() => record({ a: text(), b: storedAs('a', text()) })).toThrow('stored as a')
  }))

test('a field that is renamed twice keeps its count, also for an app that skips a version', () =>
  withPeer(async peer => {
    const old = peer.collection('stock', { of: record({ count: counter() }) })
    const current = peer.collection('stock', {
      of: record({ pieces: storedAs('count', counter()), spare: counter() }),
      version: 3,
      upgrade: (item, version) => ({ ...item, spare: version < 2 ? 10 : item.spare })
    })
    const shown = old.liveEntry('1')
    const close = shown.subscribe(() => undefined)
    await old.put('1', { count: 1 })
    await current.update('1', item => item && { ...item, pieces: item.pieces + 2 })
    await old.update('1', item => item && { count: item.count + 4 })
    expect((await current.get('1')).value).toEqual({ pieces: 7, spare: 10 })
    expect(shown.snapshot()).toMatchObject({ value: { count: 7 }, newerVersion: 3 })
    close()
  }))

test('an old app is told once that a newer one exists, and still writes', () =>
  withPeer(async peer => {
    const told: unknown[] = []
    peer.addEventListener('collection:newer', ({ detail }) => void told.push(detail))
    const old = peer.collection('drafts', { of: first })
    await old.put('1', { notes: '', done: false })
    expect(await old.get('1')).not.toHaveProperty('newerVersion')
    await peer.collection('drafts', { of: first, version: 2 }).put('1', { notes: 'a', done: true })
    await old.update('1', draft => draft && { ...draft, notes: 'b' })
    expect((await old.entries()).entries).toEqual([
      { id: '1', value: { notes: 'b', done: true }, newerVersion: 2 }
    ])
    expect(told).toEqual([{ collection: 'drafts', newerVersion: 2 }])
  }))

test('an upgrade whose result does not fit is reported with the name of the field', () =>
  withPeer(async peer => {
    await peer.collection('drafts', { of: first }).put('1', { notes: 'leak', done: false })
    const drafts = peer.collection('drafts', {
      of: record({ findings: text() }),
      version: 2,
      upgrade: old => ({ findings: Reflect.get(old, 'notes') as string })
    })
    await expect(drafts.get('1')).rejects.toThrow('The field findings')
  }))

test('an update that changes its argument and returns nothing fails', () =>
  withPeer(async peer => {
    const tags = peer.collection('tags', { of: set() })
    await tags.put('1', ['a'])
    expect(await tags.update('1', () => undefined)).toBeUndefined()
    const change = (all: unknown) => void (all as string[]).push('b')
    for (const call of [
      () => tags.update('1', change),
      () => peer.batch(batch => batch.update(tags, '1', change)),
      () => moveEntry(tags, '1', { to: tags.in('old'), change })
    ])
      await expect(call()).rejects.toMatchObject({ code: 'ERR_USAGE', outcome: 'none' })
    expect((await tags.get('1')).value).toEqual(['a'])
  }))

test('a wrong option is blamed on the call that the app made', () =>
  withPeer(async peer => {
    const list = peer.collection('tags', { of: set() }).live({ where: 1 } as object)
    list.subscribe(() => undefined)
    expect(list.snapshot().error?.message).toContain('live options')
    const [tags, wrong] = [peer.collection('tags', { of: set() }), { where: 1 } as object]
    const calls: readonly (readonly [name: string, call: () => unknown])[] = [
      ['get', () => tags.get('1', wrong)],
      ['put', () => tags.put('1', [], wrong)],
      ['update', () => tags.update('1', () => [], wrong)],
      ['delete', () => tags.delete('1', wrong)],
      ['entries', () => tags.entries(wrong)],
      ['entries', () => tags.entries({ limit: -1 })],
      ['keys', () => tags.keys(wrong)],
      ['watch', () => tags.watch(wrong)],
      ['watch', () => tags.watch('1', wrong)],
      ['changes', () => tags.changes(wrong)],
      ['clear', () => tags.clear(wrong)],
      ['range', () => peer.range('tags', wrong)],
      ['watchRange', () => peer.watchRange('tags', wrong)]
    ]
    for (const [name, call] of calls)
      await expect.soft(Promise.resolve().then(call), name).rejects.toThrow(`${name} options`)
  }))

test('in a page, a path to join by is a URL of its origin', () => {
  vi.stubGlobal('location', { origin: 'https://shop.example' })
  const addresses = checkJoinList(['/mesh', '/dns4/edge.example/tcp/443/wss'])
  vi.unstubAllGlobals()
  expect(addresses).toEqual(['https://shop.example/mesh', '/dns4/edge.example/tcp/443/wss'])
})
