/**
 * Yjs documents as applications use them. `yjs-under-faults.test.ts` has random runs, and
 * `e2e/integrations/shared-text.test.ts` a real editor.
 */
import { describe, expect, onTestFinished, test } from 'vitest'
import { Awareness } from 'y-protocols/awareness'
import {
  applyUpdate,
  createDocFromSnapshot,
  createRelativePositionFromTypeIndex,
  Doc,
  encodeStateAsUpdate,
  encodeStateAsUpdateV2,
  snapshot
} from 'yjs'
import { isUpdate } from '../../../src/integrations/yjs/updates.ts'
import { documentOf } from '../../../src/dynamo/core/document-log.ts'
import { logOf } from '../../../src/dynamo/core/log-name.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { itemKey } from '../../../src/dynamo/core/ring/two-part-key.ts'
import type { KeyInput, Peer, RangeEntry } from '../../../src/entry/public.ts'
import { deleteDoc, syncDoc } from '../../../src/entry/yjs.ts'
import type { Cluster } from '../../../src/simulation/cluster/cluster.ts'
import { keyBytes } from '../../../src/store/support/key-input.ts'
import { ada, addTab, ben, clusterOf, cutOff } from '../../setup/dynamo/cast.ts'
import { guardedCluster, own, type Terms } from '../authority.ts'
import { openNote, storedText, type OpenNote } from './open-doc.ts'

const log = 'note:@yjs'
const codesOf = ({ errors }: OpenNote): readonly string[] => errors.map(({ code }) => code)

function docWith(text: string): Doc {
  const doc = new Doc()
  doc.getText().insert(0, text)
  return doc
}

async function itemsOf(cluster: Cluster): Promise<readonly RangeEntry[]> {
  return (await cluster.ask(ada, peer => peer.range(log, { limit: 10_000 }))).entries
}

/** Each letter is a save of its own. */
async function typeSlowly(cluster: Cluster, note: OpenNote, letters: string): Promise<void> {
  for (const letter of letters) {
    note.type(letter)
    await cluster.run(100)
  }
}

async function heal(cluster: Cluster): Promise<void> {
  cluster.heal()
  await cluster.run(30_000)
}

/** One server, and a device whose terms can be changed. */
async function withDevice(first: Terms = own('note')) {
  const cluster = await guardedCluster(1)
  let terms = first
  const device = await cluster.client(() => terms)
  const setTerms = async (next: Terms): Promise<void> => {
    terms = next
    await cluster.ask(device, peer => peer.renewTicket())
    await cluster.run(1000)
  }
  return { cluster, device, setTerms }
}

/** Each save is an item, and so many are compacted. */
const small = (recordsPerCompaction: number) => ({ savesPerItem: 1, recordsPerCompaction })

const readOnly: Terms = { grants: [{ prefix: 'note', read: true }] }

describe('the log of a document', () => {
  test('gets a few bytes for a keystroke, however long the text is and however much was deleted', async () => {
    const { cluster, device } = await withDevice()
    const doc = docWith('ab'.repeat(50_000))
    for (let at = 0; at < 500; at++) doc.getText().delete(at, 1)
    const note = await openNote(cluster, device, { doc })
    await cluster.run(2000)
    let bytes = 0
    cluster.observer = { framed: (_from, _message, size) => void (bytes += size) }
    await typeSlowly(cluster, note, 'x'.repeat(150))
    await cluster.run(5000)
    // Both directions count, and so does the compaction.
    expect(bytes / 150).toBeLessThan(1000)
    expect((await itemsOf(cluster)).length).toBeLessThan(100)
    expect(await storedText(cluster, ada)).toBe(note.text())
  })

  test('holds a document of 3 MB, and compacts it', async () => {
    const cluster = await clusterOf(1)
    const note = await openNote(cluster, ada)
    for (const letter of 'abc') {
      note.type(letter.repeat(1_000_001))
      await cluster.ask(ada, note.synced.saved)
    }
    await cluster.run(10_000)
    expect((await itemsOf(cluster)).map(({ itemText }) => itemText?.slice(0, 3))).toEqual(
      Array(6).fill('11.')
    )
    expect((await storedText(cluster, ada)) === note.text()).toBe(true)
    expect(note.errors).toEqual([])
  })

  test.each([true, false])('forgets deleted text only if the Doc does: gc is %s', async gc => {
    const cluster = await clusterOf(1)
    const note = await openNote(cluster, ada, { doc: new Doc({ gc }), ...small(3) })
    note.type('secret')
    const version = snapshot(note.doc)
    await cluster.run(100)
    note.doc.getText().delete(0, 6)
    await typeSlowly(cluster, note, 'abc')
    await cluster.run(10_000)
    const reopened = await openNote(cluster, ada, { doc: new Doc({ gc: false }) })
    await cluster.run(1000)
    expect(createDocFromSnapshot(reopened.doc, version).getText().toJSON()).toBe(gc ? '' : 'secret')
  })

  test('stays short if the document is only ever opened for a moment, in a cluster without a server', async () => {
    const cluster = await clusterOf(2, { profile: () => ({ durable: false }) })
    for (let visit = 0; visit < 12; visit++) {
      const note = await openNote(cluster, ada, small(5))
      await cluster.run(300)
      note.type('x')
      await cluster.run(50)
      await cluster.ask(ada, note.synced.stop)
    }
    expect((await itemsOf(cluster)).length).toBeLessThan(6)
    expect(await storedText(cluster, ben)).toBe('x'.repeat(12))
  })

  test('loses no item while the snapshot is only on the device', async () => {
    const { cluster, device } = await withDevice()
    const note = await openNote(cluster, device, small(5))
    cluster.withholds = ({ message }) =>
      message.type === 'forward-put' && new TextDecoder().decode(message.key).includes(`${log}11.`)
    await typeSlowly(cluster, note, 'hello')
    await cluster.run(60_000)
    expect([
      (await cluster.ask(device, peer => peer.outbox())).length,
      (await itemsOf(cluster)).length
    ]).toEqual([1, 5])
    cluster.withholds = () => false
    await cluster.run(60_000)
    expect([await storedText(cluster, ada), (await itemsOf(cluster)).length]).toEqual(['hello', 1])
  })

  test('is compacted by no reader', async () => {
    const { cluster, device } = await withDevice(readOnly)
    const [writer, reader] = [
      await openNote(cluster, ada, small(100)),
      await openNote(cluster, device, small(2))
    ]
    await typeSlowly(cluster, writer, 'hello')
    await cluster.run(10_000)
    expect([reader.text(), reader.errors, (await itemsOf(cluster)).length]).toEqual([
      'hello',
      [],
      5
    ])
  })

  test('makes room in a list that the grant bounds', async () => {
    const { cluster, device } = await withDevice({
      grants: [{ prefix: 'note', read: true, write: true, itemsMax: 10 }]
    })
    const note = await openNote(cluster, device, small(100))
    await typeSlowly(cluster, note, 'x'.repeat(40))
    await cluster.run(20_000)
    expect(await storedText(cluster, ada)).toBe('x'.repeat(40))
    expect(note.synced.status.snapshot()).toEqual({
      isLoaded: true,
      isCaughtUp: true,
      isDeleted: false,
      sync: 'on the server',
      error: undefined
    })
  })

  test('is deleted with its key, which lists the document until then', async () => {
    const cluster = await clusterOf(1)
    const key = ['notes', 'today'] as const
    const listed = async () =>
      (await cluster.ask(ada, peer => peer.range('notes'))).entries.map(({ itemText }) => itemText)
    const note = await openNote(cluster, ada, { key })
    await typeSlowly(cluster, note, 'abc')
    await cluster.ask(ada, note.synced.stop)
    expect(await listed()).toEqual(['today'])
    await cluster.ask(ada, peer => deleteDoc(peer, key))
    expect([await listed(), await storedText(cluster, ada, key)]).toEqual([[], ''])
  })

  test.each(['listed', 'opened'])(
    'is not deleted in part by an offline device that has only %s it',
    async how => {
      const { cluster, device } = await withDevice()
      const note = await openNote(cluster, ada)
      await typeSlowly(cluster, note, 'old')
      await (how === 'opened'
        ? storedText(cluster, device)
        : cluster.ask(device, peer => peer.get('note')))
      await cutOff(cluster, device)
      await typeSlowly(cluster, note, ' new')
      await expect(cluster.ask(device, peer => deleteDoc(peer, 'note'))).rejects.toMatchObject({
        code: 'ERR_NOT_KNOWN_YET',
        outcome: 'none'
      })
      await heal(cluster)
      expect([await storedText(cluster, ada), cluster.copyValues(ada, 'note').length]).toEqual([
        'old new',
        1
      ])
      await cluster.ask(device, peer => deleteDoc(peer, 'note'))
      expect([await itemsOf(cluster), cluster.copyValues(ada, 'note')]).toEqual([[], []])
    }
  )

  test('gets the whole text again from somebody who types after the document was deleted, and restores it', async () => {
    const cluster = await clusterOf(1)
    const note = await openNote(cluster, ada)
    await typeSlowly(cluster, note, 'abc')
    await cluster.ask(ada, peer => deleteDoc(peer, 'note'))
    await cluster.run(1000)
    expect(await storedText(cluster, ada)).toBe('')
    note.type('d')
    await cluster.ask(ada, note.synced.restore)
    await cluster.run(1000)
    expect([await storedText(cluster, ada), cluster.copyValues(ada, 'note').length]).toEqual([
      'abcd',
      1
    ])
  })

  test('is mended by an open Doc whose offline edit has met a delete, however long it is', async () => {
    const { cluster, device } = await withDevice()
    const long = 'x'.repeat(300_000)
    const note = await openNote(cluster, device, { doc: docWith(long) })
    await cluster.run(5000)
    await cutOff(cluster, device)
    await typeSlowly(cluster, note, 'y')
    await cluster.ask(ada, peer => deleteDoc(peer, 'note'))
    await heal(cluster)
    expect([await storedText(cluster, ada), codesOf(note)]).toEqual([`${long}y`, []])
  })

  test('is another for each key, also where their paths are the same', () => {
    const long = 'x'.repeat(1000)
    const short: readonly KeyInput[] = [
      'a/b/c',
      ['a/b', 'c'],
      ['a', 'b/c'],
      'a/b/c:@yjs.1',
      Uint8Array.of(0xfe, 0)
    ]
    const logs = [...short, `${long}a`, `${long}b`].map(key => logOf(keyBytes(key)))
    expect(new Set(logs.map(String)).size).toBe(logs.length)
    expect(
      logs.slice(0, short.length).map(each => documentOf(itemKey(each, Uint8Array.of(1))))
    ).toEqual(short.map(keyBytes))
  })
})

describe('a document of 817c4ac', () => {
  test('opens, is never written over, and still takes the edits of old pages', async () => {
    const cluster = await clusterOf(1)
    const old = docWith('old')
    const first = await cluster.ask(ada, peer => peer.put('note', null, encodeStateAsUpdate(old)))
    const note = await openNote(cluster, ada, small(3))
    await cluster.run(1000)
    await typeSlowly(cluster, note, ' and new')
    await cluster.run(10_000)
    expect((await cluster.ask(ada, peer => peer.get('note'))).values).toEqual([
      encodeStateAsUpdate(old)
    ])
    old.getText().insert(0, 'very ')
    await cluster.ask(ada, peer => peer.put('note', first.context, encodeStateAsUpdate(old)))
    await cluster.run(1000)
    expect([note.text(), await storedText(cluster, ada)]).toEqual([
      'very old and new',
      'very old and new'
    ])
  })

  const longest = 'k'.repeat(1024)
  test.each<[string, KeyInput, Terms]>([
    ['a plain key', 'note', own('note')],
    ['one item', ['notes', 'today'], own(['notes', 'today'])],
    ['a list', ['notes', 'today'], own('notes/')],
    ['a user', 'user:4:diary', own('user:4')],
    ['bytes', ['notes', Uint8Array.of(0xff, 0xfe)], own('notes')],
    ['the longest key', `docs/${longest.slice(5)}`, own('docs')]
  ])('needs no other grant than before: %s', async (_title, key, terms) => {
    const { cluster, device } = await withDevice(terms)
    const doc = new Doc()
    onTestFinished(() => doc.destroy())
    const note = await openNote(cluster, device, { key, doc, awareness: new Awareness(doc) })
    await typeSlowly(cluster, note, 'hi')
    await cluster.run(3000)
    expect([await storedText(cluster, ada, key), note.errors]).toEqual(['hi', []])
  })

  test('stays closed to a grant that did not cover its key', async () => {
    const { cluster, device } = await withDevice(own('note/'))
    expect(await cluster.code(device, peer => peer.range(log))).toBe('ERR_FORBIDDEN')
  })

  test('has the sync state of its key and of its list, also after a reload and after a failure', async () => {
    const { cluster, device, setTerms } = await withDevice(own('notes'))
    const key = ['notes', 'today'] as const
    const scopes = [{ key }, { list: 'notes' }, { key: ['notes', 'other'] as const }]
    const states = () =>
      cluster.ask(device, async peer => scopes.map(scope => peer.sync(scope).snapshot()))
    const before = await openNote(cluster, device, { key })
    await typeSlowly(cluster, before, 'online')
    await cutOff(cluster, device)
    await typeSlowly(cluster, before, 'offline')
    const waiting = ['waiting for the network', 'waiting for the network', 'on the server']
    expect(await states()).toEqual(waiting)
    before.freeze()
    await cluster.restart(device)
    await cluster.run(30_000)
    expect(await states()).toEqual(waiting)
    await heal(cluster)
    expect(await states()).toEqual(Array(3).fill('on the server'))
    const note = await openNote(cluster, device, { key })
    await setTerms({ grants: [{ prefix: 'notes', read: true }] })
    await typeSlowly(cluster, note, 'x')
    await cluster.run(1000)
    expect(await states()).toEqual(['refused', 'refused', 'on the server'])
  })

  test('opens offline on a device that has read only its key', async () => {
    const { cluster, device } = await withDevice()
    await cluster.ask(ada, peer => peer.put('note', null, encodeStateAsUpdate(docWith('old'))))
    await cluster.ask(device, peer => peer.get('note'))
    await cutOff(cluster, device)
    const note = await openNote(cluster, device)
    expect(await cluster.ask(device, () => note.synced.loaded.then(note.text))).toBe('old')
  })
})

test('a list that is kept offline is ready only with the text of its documents', async () => {
  const { cluster, device } = await withDevice(own('notes'))
  const [earlier, later] = [
    ['notes', 'attic'],
    ['notes', 'library']
  ] as const
  const write = async (key: typeof earlier | typeof later) =>
    cluster.ask(ada, (await openNote(cluster, ada, { key, doc: docWith('text') })).synced.stop)
  await write(earlier)
  await cluster.ask(device, async peer => {
    await peer.keepOffline('notes')
    await new Promise(ready => peer.offline().subscribe(state => state.isReady && ready(state)))
  })
  await cutOff(cluster, device)
  expect(await storedText(cluster, device, earlier)).toBe('text')
  cluster.heal()
  await write(later)
  await cluster.run(60_000)
  await cutOff(cluster, device)
  expect(await storedText(cluster, device, later)).toBe('text')
})

describe('a log of 0.2.0', () => {
  async function withOldLog(isListed: boolean) {
    const cluster = await clusterOf(1)
    const old = docWith('old')
    const save = (number: number) =>
      cluster.ask(ada, peer =>
        peer.put([log, `0.Ab-_1234.${number}`], null, encodeStateAsUpdate(old))
      )
    await save(0)
    if (isListed) await cluster.ask(ada, peer => peer.put('note', null, Uint8Array.of(0, 0)))
    return { cluster, old, save }
  }

  test.each([true, false])('opens and takes edits of both releases: listed %s', async isListed => {
    const { cluster, old, save } = await withOldLog(isListed)
    const note = await openNote(cluster, ada)
    await cluster.ask(ada, note.synced.caughtUp)
    await typeSlowly(cluster, note, ' new')
    old.getText().insert(0, 'very ')
    await save(1)
    expect(await storedText(cluster, ada)).toBe('very old new')
    // A page of 0.2.0 applies every value of the key and of the log.
    const { values } = await cluster.ask(ada, peer => peer.get('note'))
    const items = await itemsOf(cluster)
    for (const value of [...values, ...items.flatMap(item => item.values)]) {
      expect(isUpdate(value)).toBe(true)
      applyUpdate(old, value)
    }
    expect(old.getText().toJSON()).toBe('very old new')
    for (const { itemText } of items) expect(itemText).toMatch(/^\d+\.[\w-]+\.\d+$/)
  })

  test('is gone with its key, and the next compaction deletes it', async () => {
    const { cluster } = await withOldLog(true)
    await cluster.ask(ada, peer => peer.delete('note', null, { force: true }))
    const note = await openNote(cluster, ada, small(4))
    await cluster.ask(ada, note.synced.caughtUp)
    await typeSlowly(cluster, note, 'new')
    await cluster.run(10_000)
    expect([await storedText(cluster, ada), (await itemsOf(cluster)).length]).toEqual(['new', 1])
  })
})

describe('a document that is closed while its last letter is on its way', () => {
  async function withUnsentLetter() {
    const { cluster, device } = await withDevice()
    const note = await openNote(cluster, device)
    await typeSlowly(cluster, note, 'abc')
    await cluster.run(1000)
    cluster.network.quality = { ...cluster.network.quality, delayMinMs: 200, delayMaxMs: 200 }
    note.type('d')
    return { cluster, device, note }
  }
  const deleteKey = (peer: Peer) => peer.delete('note', null, { force: true })

  test('stays deleted if its user has just deleted it', async () => {
    const { cluster, device, note } = await withUnsentLetter()
    await cluster.ask(device, peer => Promise.all([deleteKey(peer), note.synced.stop()]))
    await cluster.run(5000)
    expect(await storedText(cluster, ada)).toBe('')
  })

  test('outlasts the delete of another user', async () => {
    const { cluster, device, note } = await withUnsentLetter()
    await cluster.ask(ada, deleteKey)
    await cluster.ask(device, note.synced.stop)
    await cluster.run(5000)
    expect(await storedText(cluster, ada)).toBe('abcd')
  })
})

describe('a document that is edited before it has loaded', () => {
  test('writes its key again if that write was refused and discarded', async () => {
    const { cluster, device, setTerms } = await withDevice(readOnly)
    const note = await openNote(cluster, device, { doc: docWith('a') })
    await cluster.run(5000)
    const refused = note.peer.refused().snapshot()
    await cluster.ask(device, () => Promise.all(refused.map(write => write.discard())))
    await setTerms(own('note'))
    await typeSlowly(cluster, note, 'b')
    await cluster.run(5000)
    expect([refused.length, await storedText(cluster, ada)]).toEqual([2, 'ab'])
  })

  test('keeps one value in its key, and its expiry', async () => {
    const cluster = await clusterOf(1)
    const append = async (letter: string): Promise<void> => {
      const note = await openNote(cluster, ada, { doc: docWith(letter) })
      await cluster.ask(ada, note.synced.stop)
    }
    await append('a')
    const { siblings } = await cluster.ask(ada, peer => peer.get('note'))
    const expiresAt = Math.floor(siblings[0]?.wallTimeMs ?? 0) + 60_000
    await cluster.ask(ada, peer => peer.update('note', ([value]) => value, { expiresAt }))
    for (const letter of 'aa') await append(letter)
    expect(cluster.copyValues(ada, 'note').length).toBe(1)
    expect(await storedText(cluster, ada)).toBe('aaa')
    await cluster.run(60_000)
    expect(await storedText(cluster, ada)).toBe('')
  })
})

describe('offline', () => {
  test('a document is made, survives a reload, and is a few writes however much is typed', async () => {
    const { cluster, device } = await withDevice()
    await cutOff(cluster, device)
    const before = await openNote(cluster, device)
    await cluster.run(10_000)
    expect(before.synced.status.snapshot().isLoaded).toBe(false)
    await typeSlowly(cluster, before, 'x'.repeat(200))
    await cluster.ask(device, before.synced.saved)
    expect((await cluster.ask(device, peer => peer.outbox())).length).toBeLessThan(5)
    before.freeze()
    await cluster.restart(device)

    const note = await openNote(cluster, device)
    expect(await cluster.ask(device, () => note.synced.loaded.then(note.text))).toBe(
      'x'.repeat(200)
    )
    await cluster.run(10_000)
    expect(note.synced.status.snapshot()).toEqual({
      isLoaded: true,
      isCaughtUp: false,
      isDeleted: false,
      sync: 'waiting for the network',
      error: undefined
    })
    await heal(cluster)
    expect([note.synced.status.snapshot().sync, await storedText(cluster, ada)]).toEqual([
      'on the server',
      'x'.repeat(200)
    ])
  })

  test.each(['retry', 'discard'] as const)(
    'an edit that is refused later is told, and what follows it is not lost by a %s',
    async decision => {
      const { cluster, device, setTerms } = await withDevice()
      await cluster.ask(device, peer => peer.put([log, 'full'], null, 'x'))
      const note = await openNote(cluster, device)
      await cluster.run(1000)
      await cutOff(cluster, device)
      await typeSlowly(cluster, note, 'refused')
      await setTerms({ grants: [{ prefix: 'note', read: true, write: true, itemsMax: 1 }] })
      await heal(cluster)
      expect(note.synced.status.snapshot()).toMatchObject({
        sync: 'refused',
        error: { code: 'ERR_LIST_FULL' }
      })
      expect(codesOf(note)).toContain('ERR_LIST_FULL')
      expect(await cluster.code(device, note.synced.saved)).toBe('ERR_LIST_FULL')

      await cluster.ask(ada, peer => peer.deleteList(log))
      await setTerms(own('note'))
      await typeSlowly(cluster, note, '!')
      await cluster.ask(device, peer =>
        Promise.all(
          peer
            .refused()
            .snapshot()
            .map(write => write[decision]())
        )
      )
      await cluster.run(10_000)
      expect([note.synced.status.snapshot().sync, await storedText(cluster, ada)]).toEqual([
        'on the server',
        'refused!'
      ])
    }
  )
})

describe('a failure', () => {
  test('of the login is told once, and the sync goes on in both directions when the user is back', async () => {
    const { cluster, device, setTerms } = await withDevice()
    const [theirs, mine] = [await openNote(cluster, ada), await openNote(cluster, device)]
    const states: string[] = []
    mine.synced.status.subscribe(({ sync }) => states.push(sync))
    await typeSlowly(cluster, theirs, 'one')
    await cluster.run(1000)
    await setTerms({ grants: [] })
    theirs.doc.getText().insert(0, 'zero ')
    await typeSlowly(cluster, mine, ' two')
    await cluster.run(10_000)
    expect([codesOf(mine), states.at(-1)]).toEqual([['ERR_FORBIDDEN'], 'refused'])
    expect(await cluster.code(device, mine.synced.saved)).toBe('ERR_FORBIDDEN')
    await setTerms(own('note'))
    await cluster.run(20_000)
    expect([mine.text(), theirs.text(), states.at(-1)]).toEqual([
      'zero one two',
      'zero one two',
      'on the server'
    ])
  })

  test('to read rejects `loaded`', async () => {
    const { cluster, device } = await withDevice({ grants: [] })
    const note = await openNote(cluster, device)
    expect(await cluster.code(device, () => note.synced.loaded)).toBe('ERR_FORBIDDEN')
  })

  test('of the quorum is retried, and the edit counts once', async () => {
    const cluster = await clusterOf(3)
    const note = await openNote(cluster, ada, small(100))
    await typeSlowly(cluster, note, 'a')
    await cutOff(cluster, ada)
    note.type('b')
    await cluster.run(60_000)
    expect([codesOf(note), note.synced.status.snapshot().sync]).toEqual([
      ['ERR_WRITE_QUORUM'],
      'refused'
    ])
    await heal(cluster)
    expect([note.synced.status.snapshot().sync, await storedText(cluster, ben)]).toEqual([
      'on the server',
      'ab'
    ])
    expect((await itemsOf(cluster)).map(({ values }) => values.length)).toEqual([1, 1])
  })

  test.each<[string, KeyInput, Uint8Array]>([
    ['text in the key', 'note', new TextEncoder().encode('hello')],
    ["Yjs's second format in the key", 'note', encodeStateAsUpdateV2(docWith('recipe'))],
    [
      'half an update in the log',
      [log, '0.other.0'],
      encodeStateAsUpdate(docWith('recipe')).slice(0, 12)
    ],
    ['a foreign item in the log', [log, 'readme'], encodeStateAsUpdate(docWith('recipe'))]
  ])(
    'to read a value is told, and the value outlasts saves and compactions: %s',
    async (_title, key, value) => {
      const cluster = await clusterOf(1)
      await cluster.ask(ada, peer => peer.put(key, null, value))
      const note = await openNote(cluster, ada, small(3))
      await typeSlowly(cluster, note, 'abcdef')
      await cluster.run(10_000)
      expect(note.errors).toMatchObject([
        { code: 'ERR_VALUE_MALFORMED', details: { key: keyBytes(key) } }
      ])
      expect([note.synced.status.snapshot().sync, await storedText(cluster, ada)]).toEqual([
        'refused',
        'abcdef'
      ])
      const { values, context } = await cluster.ask(ada, peer => peer.get(key))
      expect(values).toEqual([value])
      await cluster.ask(ada, peer => peer.delete(key, context))
      await cluster.run(1000)
      expect(note.synced.status.snapshot().error).toBeUndefined()
    }
  )

  test('of an observer is not blamed on the value, and stops nothing', async () => {
    const cluster = await clusterOf(1)
    const [theirs, mine] = [await openNote(cluster, ada), await openNote(cluster, ada)]
    const bug = new TypeError('a bug in the view')
    mine.doc.getText().observe(() => {
      if (mine.text() === 'a') throw bug
    })
    await typeSlowly(cluster, theirs, 'ab')
    await cluster.run(1000)
    expect(mine.errors).toMatchObject([{ code: 'ERR_INTERNAL', cause: bug }])
    expect([mine.text(), mine.synced.status.snapshot().error]).toEqual(['ab', undefined])
  })

  test('is told if the document is edited after its peer has stopped', async () => {
    const cluster = await clusterOf(1)
    const note = await openNote(cluster, ada)
    await cluster.stop(ada)
    note.type('late')
    await expect(note.synced.saved()).rejects.toMatchObject({ code: 'ERR_CLOSED' })
    expect(codesOf(note)).toEqual(['ERR_CLOSED'])
  })

  test('of the arguments is thrown at once', async () => {
    const peer = await (await clusterOf(1)).ask(ada, async each => each)
    expect(() => syncDoc(peer, '', new Doc())).toThrow('key is empty')
    expect(() => syncDoc(peer, 'note', new Doc().getText() as never)).toThrow('needs a Doc')
    expect(() => syncDoc(peer, 'note', new Doc(), { awareness: true as never })).toThrow(
      'must be an Awareness'
    )
  })
})

test('a format that Yjs removes as redundant is no edit of a reader, and is saved with their first edit', async () => {
  const { cluster, device, setTerms } = await withDevice(readOnly)
  const text = encodeStateAsUpdate(docWith('hello'))
  for (const doc of [new Doc(), new Doc()]) {
    applyUpdate(doc, text)
    doc.getText().format(0, 5, { bold: true })
    await cluster.ask(ada, (await openNote(cluster, ada, { doc })).synced.stop)
  }
  const doc = new Doc()
  const [shown, origins] = [doc.getText(), [] as unknown[]]
  doc.on('update', (_update, origin) => origins.push(origin))
  const viewer = await openNote(cluster, device, { doc })
  await cluster.run(1000)
  expect(origins).toContain(null)
  expect([
    viewer.synced.status.snapshot().sync,
    viewer.peer.sync().snapshot(),
    viewer.errors
  ]).toEqual(['on the server', 'on the server', []])

  await setTerms(own('note'))
  shown.format(0, 5, { bold: null })
  await cluster.run(1000)
  // Without a call of `getText`, this document makes no clean-up of its own.
  const stored = await openNote(cluster, ada)
  await cluster.ask(ada, async () => stored.synced.loaded)
  expect(snapshot(stored.doc).ds).toEqual(snapshot(doc).ds)
})

test('a destroyed Doc has saved its edits, and gets no more', async () => {
  const cluster = await clusterOf(1)
  const [theirs, mine] = [await openNote(cluster, ada), await openNote(cluster, ada)]
  mine.type('a')
  mine.type('b')
  mine.doc.destroy()
  await cluster.run(1000)
  await typeSlowly(cluster, theirs, 'c')
  await cluster.run(1000)
  expect([mine.text(), theirs.text()]).toEqual(['ab', 'abc'])
})

test('what another provider applies to the Doc is saved too', async () => {
  const cluster = await clusterOf(1)
  const note = await openNote(cluster, ada)
  applyUpdate(note.doc, encodeStateAsUpdate(docWith('imported')), 'elsewhere')
  expect(await storedText(cluster, ada)).toBe('imported')
})

describe('an awareness', () => {
  async function enter(cluster: Cluster, at: PeerId, name: string) {
    const doc = new Doc()
    const awareness = new Awareness(doc)
    onTestFinished(() => doc.destroy())
    awareness.setLocalStateField('user', { name })
    const others = () => [...awareness.getStates()].filter(([client]) => client !== doc.clientID)
    return { ...(await openNote(cluster, at, { doc, awareness })), awareness, others }
  }

  test('shows who comes, moves and goes, with the events that editors listen to', async () => {
    const cluster = await clusterOf(2)
    const tab = await addTab(cluster, 0)
    const [mine, theirs] = [await enter(cluster, ada, 'Ada'), await enter(cluster, tab, 'Ben')]
    const [events, { clientID }]: [unknown[], Doc] = [[], theirs.doc]
    mine.awareness.on('change', (change: unknown) => events.push(change))
    await cluster.run(2000)
    theirs.awareness.setLocalStateField(
      'cursor',
      createRelativePositionFromTypeIndex(theirs.doc.getText(), 0)
    )
    await cluster.run(2000)
    expect(mine.others()).toEqual([
      [clientID, { user: { name: 'Ben' }, cursor: { type: null, tname: '', item: null, assoc: 0 } }]
    ])
    await cluster.ask(tab, theirs.synced.stop)
    await cluster.run(2000)
    const none = { added: [], updated: [], removed: [] }
    expect(events).toEqual(
      (['added', 'updated', 'removed'] as const).map(kind => ({ ...none, [kind]: [clientID] }))
    )
    expect([mine.others(), theirs.others()]).toEqual([[], []])
  })

  test('ignores visitors that say something else, and tells of a state that is too large', async () => {
    const cluster = await clusterOf(1)
    const mine = await enter(cluster, ada, 'Ada')
    for (const state of [
      'text',
      [1],
      [2, null],
      [-1.5, {}],
      [mine.doc.clientID, { user: 'thief' }]
    ]) {
      const room = mine.peer.presence<unknown>(log)
      room.set({ name: '', state })
      room.subscribe(() => undefined)
    }
    await cluster.run(2000)
    expect([...mine.awareness.getStates().values()]).toEqual([{ user: { name: 'Ada' } }])
    for (const letter of 'ab') mine.awareness.setLocalStateField('photo', letter.repeat(2000))
    await cluster.run(100)
    expect([codesOf(mine), mine.synced.status.snapshot().error]).toEqual([
      ['ERR_VALUE_TOO_LARGE'],
      undefined
    ])
  })
})

describe('signing out', () => {
  test('keeps refused edits until they are saved', async () => {
    const { cluster, device, setTerms } = await withDevice()
    const note = await openNote(cluster, device)
    await typeSlowly(cluster, note, 'a')
    await setTerms(readOnly)
    await typeSlowly(cluster, note, 'bc')
    await cluster.run(10_000)
    await expect(cluster.ask(device, peer => peer.forget())).rejects.toMatchObject({
      code: 'ERR_UNSENT_WRITES',
      details: { keys: 1 }
    })
    await setTerms(own('note'))
    await cluster.run(20_000)
    expect(await cluster.ask(device, peer => peer.forget())).toEqual({ givenUp: 0 })
    expect(await storedText(cluster, ada)).toBe('abc')
  })

  test('gives such edits up with force, and counts the key and the item', async () => {
    const { cluster, device } = await withDevice(readOnly)
    await typeSlowly(cluster, await openNote(cluster, device), 'ab')
    expect(await cluster.ask(device, peer => peer.forget({ force: true }))).toEqual({ givenUp: 2 })
  })
})

test("a grant for one document's room shows a viewer's cursor there, and saves no edit", async () => {
  const { cluster, device } = await withDevice({
    grants: [
      { prefix: 'notes', read: true },
      { prefix: ':presence:notes/1', read: true, write: true }
    ]
  })
  const open = async (at: PeerId, id: string) => {
    const awareness = new Awareness(new Doc())
    onTestFinished(() => awareness.destroy())
    const note = await openNote(cluster, at, { key: ['notes', id], doc: awareness.doc, awareness })
    return { awareness, note }
  }
  const authors = [await open(ada, '1'), await open(ada, '2')]
  const { note } = await open(device, '1')
  await open(device, '2')
  await cluster.run(2000)
  expect(authors.map(({ awareness }) => awareness.getStates().size)).toEqual([2, 1])
  note.type('a')
  expect(await cluster.code(device, note.synced.saved)).toBe('ERR_FORBIDDEN')
})
