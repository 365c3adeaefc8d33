/**
 * `dynamesh/tanstack` with TanStack DB itself. `package/testing-guide.test.ts` has it with
 * `useLiveQuery`.
 */
import {
  BasicIndex,
  createCollection,
  createLiveQueryCollection,
  createTransaction,
  eq,
  type Collection as Table
} from '@tanstack/db'
import * as fc from 'fast-check'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { inOrder, place, placeFor } from '../../../src/entry/order.ts'
import {
  counter,
  encrypted,
  flag,
  json,
  map,
  number,
  record,
  register,
  set,
  text,
  type Peer
} from '../../../src/entry/public.ts'
import { dynameshOptions } from '../../../src/entry/tanstack.ts'
import { rebased } from '../../../src/store/crdt/rebase.ts'
import { sample } from '../../setup/sample.ts'
import { eventually, until } from '../../setup/until.ts'
import { reconnect, twoUsers } from '../app/devices.ts'

const of = record({ title: text(), done: flag(), owner: text(), likes: counter(), tags: set() })
const task = (title: string, owner = 'ada') => ({
  title,
  done: false,
  owner,
  likes: 0,
  tags: [] as readonly string[]
})
const tasksOf = (peer: Peer) => peer.collection('tasks', { of })
const readOnly = [{ prefix: 'tasks', read: true }]

/** Loads a table, and cleans it up after the test. */
async function loaded<Rows extends Pick<Table, 'preload' | 'cleanup'>>(table: Rows): Promise<Rows> {
  onTestFinished(() => table.cleanup())
  await table.preload()
  return table
}

/** The server has the tasks milk and tea, and Ada has them in a table. */
async function begin() {
  const users = await twoUsers()
  const atServer = tasksOf(users.cluster.server)
  await Promise.all([atServer.put('milk', task('Milk', 'ben')), atServer.put('tea', task('Tea'))])
  const rows = await loaded(createCollection(dynameshOptions(tasksOf(users.ada))))
  /** The titles after each change that the table has told of, without repetitions. */
  const seen: string[] = []
  const changed: string[] = []
  const titles = (): string =>
    rows.toArray
      .map(({ title }) => title)
      .sort()
      .join(' ')
  seen.push(titles())
  rows.subscribeChanges(
    changes => {
      changed.push(...changes.map(({ type, key }) => `${type} ${key}`))
      if (titles() !== seen.at(-1)) seen.push(titles())
    },
    { includeInitialState: false }
  )
  return {
    ...users,
    atServer,
    rows,
    seen,
    changed,
    titles,
    stored: async (id: string) => (await atServer.get(id)).value
  }
}

describe('reading', () => {
  test('a query filters, joins and sorts, and follows the changes of another user', async () => {
    const { ada, ben, rows } = await begin()
    const peopleOf = (peer: Peer) => peer.collection('people', { of: record({ name: text() }) })
    await Promise.all([
      peopleOf(ben).put('ada', { name: 'Ada' }),
      peopleOf(ben).put('ben', { name: 'Ben' })
    ])
    const people = await loaded(createCollection(dynameshOptions(peopleOf(ada))))
    rows.createIndex(row => row.owner, { indexType: BasicIndex })
    const open = await loaded(
      createLiveQueryCollection(query =>
        query
          .from({ row: rows })
          .innerJoin({ person: people }, ({ row, person }) => eq(row.owner, person.id))
          .where(({ row }) => eq(row.done, false))
          .orderBy(({ row }) => row.title, 'desc')
          .select(({ row, person }) => ({ title: row.title, name: person.name }))
      )
    )
    const shown = () => open.toArray.map(({ title, name }) => `${title}: ${name}`)
    expect(shown()).toEqual(['Tea: Ada', 'Milk: Ben'])
    await tasksOf(ben).put('soap', task('Soap'))
    await tasksOf(ben).update('milk', old => old && { ...old, done: true })
    await peopleOf(ben).put('ada', { name: 'Lady Ada' })
    await eventually(() => expect(shown()).toEqual(['Tea: Lady Ada', 'Soap: Lady Ada']))
  })

  test('a table whose rows are there at once tells that it is ready to a query that listens only after it has started the table', async () => {
    const { ada } = await begin()
    const second = createCollection(dynameshOptions(tasksOf(ada)))
    onTestFinished(() => second.cleanup())
    const statuses: string[] = []
    second.subscribeChanges(() => undefined)
    second.on('status:change', ({ status }) => statuses.push(status))
    expect(second.size).toBe(2)
    await second.preload()
    expect(statuses).toEqual(['ready'])
  })

  test('only the rows that changed are written, also over a reconnect', async () => {
    const { ada, atServer, changed, rows, titles } = await begin()
    const milk = rows.get('milk')
    ada.cutNetwork(true)
    await until(() => rows.utils.state.snapshot().from === 'kept')
    await Promise.all([atServer.delete('tea'), atServer.put('soap', task('Soap'))])
    ada.cutNetwork(false)
    await until(() => titles() === 'Milk Soap' && rows.utils.state.snapshot().from === 'owners')
    expect(changed.toSorted()).toEqual(['delete tea', 'insert soap'])
    expect(rows.get('milk')).toBe(milk)
  })

  test('after any puts and deletes the rows are the entries, whatever the order of their ids in UTF-8 and UTF-16', async () => {
    const { cluster } = await twoUsers()
    const numbers = cluster.server.collection('numbers', { of: number() })
    const rows = await loaded(createCollection(dynameshOptions(numbers, { field: 'value' })))
    const writes = fc.array(
      fc.tuple(
        fc.constantFrom('a', 'B', '10', '9', '\uffff', '😀', '__proto__'),
        fc.option(fc.nat(3))
      )
    )
    await fc.assert(
      fc.property(writes, async all => {
        await Promise.all(
          all.map(([id, value]) => (value === null ? numbers.delete(id) : numbers.put(id, value)))
        )
        const mapOf = (items: readonly { id: string; value: number }[]) =>
          new Map(items.map(({ id, value }) => [id, value]))
        await eventually(
          async () => expect(mapOf(rows.toArray)).toEqual(mapOf((await numbers.entries()).entries)),
          2
        )
      }),
      { numRuns: sample(40) }
    )
  })

  test('a long list comes in small commits, and the table is ready only when it is whole', async () => {
    const { cluster } = await twoUsers()
    const numbers = cluster.server.collection('numbers', { of: number() })
    await Promise.all(Array.from({ length: 520 }, (_, index) => numbers.put(`n${index}`, index)))
    const rows = createCollection(dynameshOptions(numbers, { field: 'value' }))
    const [sizes, atReady]: [number[], number[]] = [[], []]
    rows.onFirstReady(() => atReady.push(rows.size))
    rows.subscribeChanges(({ length }) => sizes.push(length))
    await loaded(rows)
    expect(atReady).toEqual([520])
    expect(Math.max(...sizes)).toBeLessThanOrEqual(250)
  })

  test('an entry that cannot be read or cannot be a row is told, and hides no other', async () => {
    const { ada, cluster } = await twoUsers()
    const anyOf = (peer: Peer) =>
      peer.collection('any', { of: register<number | { id: number } | { n: number } | null>(null) })
    const atServer = anyOf(cluster.server)
    await Promise.all([
      atServer.put('fine', { n: 1 }),
      atServer.put('own-id', { id: 1 }),
      cluster.server.put(['any', 'bytes'], null, 'x')
    ])
    const rows = await loaded(
      createCollection(dynameshOptions(anyOf(ada) as never as ReturnType<typeof tasksOf>))
    )
    const told = () => [
      [...rows.keys()],
      rows.utils.state.snapshot().errors.map(({ id, error }) => `${id} ${error.code}`)
    ]
    expect(told()).toEqual([['fine'], ['bytes ERR_VALUE_MALFORMED', 'own-id ERR_VALUE_TYPE']])
    await Promise.all([
      atServer.put('fine', 5),
      atServer.put('own-id', { n: 2 }),
      atServer.delete('bytes')
    ])
    await eventually(() => expect(told()).toEqual([['own-id'], ['fine ERR_VALUE_TYPE']]))
  })

  test('without a grant the table fails with our error, and its queries recover when the grant comes', async () => {
    const { cluster, ada, rows } = await begin()
    const all = await loaded(createLiveQueryCollection(query => query.from({ row: rows })))
    vi.spyOn(console, 'error').mockImplementation(() => undefined)
    await cluster.setGrants(ada, [])
    await until(() => all.status === 'error')
    await expect(loaded(createCollection(dynameshOptions(tasksOf(ada))))).rejects.toMatchObject({
      code: 'ERR_FORBIDDEN'
    })
    expect([rows.size, all.size, rows.utils.state.snapshot().errors[0]?.error.code]).toEqual([
      0,
      0,
      'ERR_FORBIDDEN'
    ])
    await cluster.setGrants(ada, readOnly)
    await eventually(() =>
      expect([all.status, all.size, rows.utils.state.snapshot().errors]).toEqual(['ready', 2, []])
    )
  })

  test('a device that is offline and has never read the list says so, and takes inserts', async () => {
    const { ben, stored } = await begin()
    ben.cutNetwork(true)
    const rows = await loaded(createCollection(dynameshOptions(tasksOf(ben))))
    expect(rows.utils.state.snapshot()).toMatchObject({
      isWhole: false,
      errors: [{ error: { code: 'ERR_NOT_KNOWN_YET' } }]
    })
    await rows.insert({ id: 'soap', ...task('Soap') }).when('settled')
    expect([...rows.keys()]).toEqual(['soap'])
    await reconnect(ben)
    await eventually(() =>
      expect([rows.size, rows.utils.state.snapshot()]).toEqual([
        3,
        { from: 'owners', isWhole: true, errors: [] }
      ])
    )
    expect(await stored('soap')).toEqual(task('Soap'))
  })

  test('nothing is watched before the start or after the clean-up, and the table can start again', async () => {
    const { ben, atServer } = await begin()
    const tasks = tasksOf(ben)
    let watches = 0
    const live: typeof tasks.live = () => {
      const list = tasks.live()
      const subscribe: typeof list.subscribe = listener => {
        const stop = list.subscribe(listener)
        watches++
        return () => {
          watches--
          stop()
        }
      }
      return { ...list, subscribe }
    }
    const rows = createCollection(dynameshOptions({ ...tasks, live }))
    const isWhole: boolean[] = []
    rows.utils.state.subscribe(state => isWhole.push(state.isWhole))
    expect(watches).toBe(0)
    await loaded(rows)
    expect([watches, isWhole.at(-1)]).toEqual([1, true])
    await rows.cleanup()
    expect([watches, isWhole.at(-1)]).toEqual([0, false])
    await atServer.delete('milk')
    await rows.preload()
    await eventually(() => expect([watches, [...rows.keys()]]).toEqual([1, ['tea']]))
  })

  test('when the peer stops, the rows stay, and a write is rolled back', async () => {
    const { ada, rows, titles } = await begin()
    await ada.stop()
    await expect(rows.delete('tea').when('settled')).rejects.toMatchObject({ code: 'ERR_CLOSED' })
    expect(titles()).toBe('Milk Tea')
    expect(rows.utils.state.snapshot()).toMatchObject({
      from: 'kept',
      errors: [{ error: { code: 'ERR_CLOSED' } }]
    })
  })

  test('after a sign-out, queries are empty and have no error to throw, also one that starts later', async () => {
    const { ada, rows } = await begin()
    const queryOf = (table: typeof rows) =>
      loaded(createLiveQueryCollection(query => query.from({ row: table })))
    const query = await queryOf(rows)
    await ada.forget()
    const late = await loaded(createCollection(dynameshOptions(tasksOf(ada))))
    for (const each of [rows, query, late, await queryOf(late)])
      expect([each.size, each.status]).toEqual([0, 'ready'])
    for (const { utils } of [rows, late])
      expect(utils.state.snapshot()).toMatchObject({
        from: 'kept',
        isWhole: false,
        errors: [{ error: ada.stopped().snapshot() }]
      })
  })
})

describe('writing', () => {
  test.each(['online', 'offline'])(
    '%s, each write shows at once and never flickers, however quickly the next one follows',
    async mode => {
      const { ada, atServer, rows, seen, stored, titles } = await begin()
      ada.cutNetwork(mode === 'offline')
      const rename = (title: string) => rows.update('soap', draft => void (draft.title = title))
      const made = [
        rows.insert({ id: 'soap', ...task('S') }),
        rename('So'),
        rename('Soap'),
        rows.delete('milk'),
        rows.delete('tea')
      ]
      made.push(rows.insert({ id: 'tea', ...task('Chai') }))
      expect(titles()).toBe('Chai Soap')
      await Promise.all(made.map(each => each.when('settled')))
      await reconnect(ada)
      await atServer.put('last', task('Z'))
      await until(() => rows.has('last'))
      expect(seen).toEqual([
        'Milk Tea',
        'Milk S Tea',
        'Milk So Tea',
        'Milk Soap Tea',
        'Soap Tea',
        'Soap',
        'Chai Soap',
        'Chai Soap Z'
      ])
      expect([await stored('soap'), await stored('milk'), await stored('tea')]).toEqual([
        task('Soap'),
        undefined,
        task('Chai')
      ])
      expect(rows.toArray.some(row => row.$hasPendingWrites)).toBe(false)
    }
  )

  test('an update states only the fields that it changes', async () => {
    const { ada, atServer, rows, stored } = await begin()
    ada.cutNetwork(true)
    await atServer.update('tea', old => old && { ...old, title: 'Chai', likes: 2 })
    await rows
      .update('tea', draft => void Object.assign(draft, { done: true, likes: 1 }))
      .when('settled')
    await reconnect(ada)
    expect(await stored('tea')).toEqual({ ...task('Chai'), done: true, likes: 3 })
  })

  test('an edit of a row that has since moved on keeps the counts, elements and fields of others', async () => {
    const { atServer, rows, stored } = await begin()
    const edit = createTransaction({
      autoCommit: false,
      // `map` passes an index where other tables could stand.
      mutationFn: ({ transaction }) => Promise.all([transaction].map(rows.utils.acceptMutations))
    })
    edit.mutate(() =>
      rows.update('tea', draft => {
        draft.likes += 1
        draft.tags.push('mine')
      })
    )
    await atServer.update(
      'tea',
      old => old && { ...old, title: 'Chai', likes: 5, tags: ['theirs'] }
    )
    await atServer.put('later', task('Later'))
    await until(() => rows.has('later'))
    await edit.commit()
    const merged = { ...task('Chai'), likes: 6, tags: ['mine', 'theirs'] }
    expect(await stored('tea')).toEqual(merged)
    expect(rows.get('tea')).toMatchObject(merged)
  })

  test('a write that is refused at once rejects and rolls back', async () => {
    const { cluster, ada, rows, seen } = await begin()
    await expect(
      rows.insert({ id: 'bad', ...task('Bad'), likes: 0.5 }).when('settled')
    ).rejects.toMatchObject({
      code: 'ERR_VALUE_TYPE'
    })
    await cluster.setGrants(ada, readOnly)
    await expect(
      rows.update('tea', draft => void (draft.title = 'Chai')).when('settled')
    ).rejects.toMatchObject({
      code: 'ERR_FORBIDDEN'
    })
    expect(seen).toEqual(['Milk Tea', 'Bad Milk Tea', 'Milk Tea', 'Chai Milk', 'Milk Tea'])
  })

  test('an offline write that is refused later leaves the table, and is kept for the app', async () => {
    const { cluster, ada, rows, seen } = await begin()
    ada.cutNetwork(true)
    await rows.update('tea', draft => void (draft.title = 'Chai')).when('settled')
    await cluster.setGrants(ada, readOnly)
    ada.cutNetwork(false)
    await eventually(() => expect(seen).toEqual(['Milk Tea', 'Chai Milk', 'Milk Tea']))
    await eventually(() =>
      expect(ada.refused().snapshot()).toMatchObject([
        { item: 'tea', error: { code: 'ERR_FORBIDDEN' } }
      ])
    )
  })

  test('of a transaction over two tables, the rows that fit are written when another fails', async () => {
    const { ada, rows, titles } = await begin()
    const notes = await loaded(
      createCollection(dynameshOptions(ada.collection('notes', { of: text() }), { field: 'text' }))
    )
    const both = createTransaction({
      autoCommit: false,
      mutationFn: ({ transaction }) =>
        Promise.all([notes, rows].map(({ utils }) => utils.acceptMutations(transaction)))
    })
    both.mutate(() => {
      notes.insert({ id: 'tea', text: 'green' })
      rows.insert([
        { id: 'bad', ...task('Bad'), likes: 0.5 },
        { id: 'soap', ...task('Soap') }
      ])
    })
    both.when('settled').catch(() => undefined)
    await expect(both.commit()).rejects.toMatchObject({ code: 'ERR_VALUE_TYPE' })
    expect([titles(), notes.toArray.map(note => note.text)]).toEqual(['Milk Soap Tea', ['green']])
  })

  test('the rows that are written after another has failed undo no later edit', async () => {
    const { ada, rows, stored } = await begin()
    const failing = createTransaction({
      mutationFn: ({ transaction }) => rows.utils.acceptMutations(transaction)
    })
    failing.mutate(() => {
      rows.insert([
        { id: 'bad', ...task('Bad'), likes: 0.5 },
        { id: 'soap', ...task('Soap') }
      ])
      rows.update('tea', draft => void Object.assign(draft, { title: 'Old', done: true }))
    })
    const later = ['tea', 'soap'].map(id => rows.update(id, draft => void (draft.title = 'New')))
    await expect(failing.when('settled')).rejects.toMatchObject({ code: 'ERR_VALUE_TYPE' })
    await Promise.allSettled(later.map(edit => edit.when('settled')))
    await until(() => ada.sync({ list: 'tasks' }).snapshot() !== 'saving')
    await eventually(async () =>
      expect([await stored('tea'), await stored('soap')]).toEqual([
        { ...task('New'), done: true },
        task('New')
      ])
    )
  })

  test('with a codec, an insert is merged with one of the same id that the table lacks', async () => {
    const { ada, ben } = await twoUsers()
    const wordsOf = (peer: Peer) =>
      peer.collection('words', { codec: json<string>(), merge: words => words.toSorted().join() })
    const rows = await loaded(createCollection(dynameshOptions(wordsOf(ada), { field: 'word' })))
    const insert = createTransaction({
      autoCommit: false,
      mutationFn: ({ transaction }) => rows.utils.acceptMutations(transaction)
    })
    insert.mutate(() => rows.insert({ id: 'one', word: 'ada' }))
    await wordsOf(ben).put('one', null, 'ben')
    await wordsOf(ada).get('one')
    await insert.commit()
    expect((await wordsOf(ben).get('one')).value).toBe('ada,ben')
  })

  test('tables that accept a transaction together write it in one batch', async () => {
    const { ada, rows, titles } = await begin()
    const notes = await loaded(
      createCollection(dynameshOptions(ada.collection('notes', { of: text() }), { field: 'text' }))
    )
    const moveTea = (to: unknown) => {
      const move = createTransaction({
        mutationFn: ({ transaction }) => rows.utils.acceptMutations(transaction, [notes])
      })
      move.mutate(() => {
        rows.delete('tea')
        notes.insert({ id: 'tea', text: to as string })
      })
      return move.when('settled')
    }
    await expect(moveTea(7)).rejects.toMatchObject({ code: 'ERR_VALUE_TYPE' })
    expect([titles(), notes.size]).toEqual(['Milk Tea', 0])
    await moveTea('green')
    expect([titles(), notes.size]).toEqual(['Milk', 1])
  })

  test('each transaction is one batch at once, and only the first of a run waits for the owners', async () => {
    const { ada, rows, stored } = await begin()
    const batch = vi.spyOn(ada, 'batch')
    const edits = [
      rows.insert(Array.from({ length: 200 }, (_, index) => ({ id: `${index}`, ...task('Row') }))),
      rows.update('tea', draft => void (draft.title = 'C')),
      rows.update('tea', draft => void (draft.title = 'Ch'))
    ]
    expect(batch.mock.calls.map(([, options]) => options?.until)).toEqual([
      undefined,
      'saved here',
      'saved here'
    ])
    await Promise.all(edits.map(edit => edit.when('settled')))
    await eventually(async () => expect(await stored('tea')).toEqual(task('Ch')))
  })

  test('a stop first sends the rows whose transactions have settled', async () => {
    const { ada, rows, atServer } = await begin()
    const ids = Array.from({ length: 300 }, (_, index) => `${index}`)
    await Promise.all(ids.map(id => rows.insert({ id, ...task('Row') }).when('settled')))
    await ada.stop()
    expect(ada.sync().snapshot()).toBe('on the server')
    expect(await atServer.keys()).toHaveLength(302)
  })

  test('offline, a stop does not wait, and the state says that the server lacks a row', async () => {
    const { ada, rows } = await begin()
    ada.cutNetwork(true)
    await rows.insert({ id: 'soap', ...task('Soap') }).when('settled')
    await ada.stop()
    expect(ada.sync().snapshot()).toBe('waiting for the network')
  })

  test('overlapping updates of a row, beside those of another user, count once and keep a functional query going', async () => {
    const { ben, rows, stored } = await begin()
    const liked = await loaded(
      createLiveQueryCollection(query =>
        query.from({ row: rows }).fn.where(({ row }) => row.likes > 0)
      )
    )
    const counts: number[] = []
    liked.subscribeChanges(() => counts.push(liked.get('tea')?.likes ?? 0))
    const writes: Promise<unknown>[] = []
    for (let round = 0; round < 10; round++) {
      writes.push(rows.update('tea', draft => void draft.likes++).when('settled'))
      writes.push(tasksOf(ben).update('tea', old => old && { ...old, likes: old.likes + 100 }))
      await writes[round]
    }
    await Promise.all(writes)
    await eventually(async () =>
      expect([liked.get('tea')?.likes, (await stored('tea'))?.likes]).toEqual([1010, 1010])
    )
    expect(counts).toEqual(counts.toSorted((a, b) => a - b))
  })

  test('a listener may write while it is told of a change', async () => {
    const { ada, atServer, rows, titles } = await begin()
    rows.subscribeChanges(changes => {
      if (!changes.some(({ type, key }) => type === 'insert' && key === 'soap')) return
      rows.delete('milk')
      void tasksOf(ada).put('towel', task('Towel'))
    })
    await atServer.put('soap', task('Soap'))
    await eventually(async () =>
      expect([titles(), await atServer.keys()]).toEqual([
        'Soap Tea Towel',
        ['soap', 'tea', 'towel']
      ])
    )
  })

  test('a copy of a row can be inserted', async () => {
    const { rows, stored } = await begin()
    await rows.insert(rows.toArray.map(row => ({ ...row, id: `${row.id} 2` }))).when('settled')
    expect(await stored('tea 2')).toEqual(task('Tea'))
  })

  test('an edit that follows a large insert is made after it', async () => {
    const { ada } = await twoUsers()
    const numbers = ada.collection('numbers', { of: number() })
    const rows = await loaded(createCollection(dynameshOptions(numbers, { field: 'value' })))
    const inserted = rows.insert(
      Array.from({ length: 300 }, (_, value) => ({ id: `n${value}`, value }))
    )
    await Promise.all(
      [inserted, rows.update('n299', draft => void (draft.value = -1))].map(each =>
        each.when('settled')
      )
    )
    expect([rows.size, rows.get('n299')?.value, (await numbers.get('n299')).value]).toEqual([
      300, -1, -1
    ])
  })

  test('encrypted collections and those with a codec work too', async () => {
    const { ada, ben } = await twoUsers()
    const keys = [{ id: 'k', key: new Uint8Array(32).fill(7) }]
    const kinds = [
      (peer: Peer) =>
        peer.collection('sealed', { of: encrypted(record({ a: number(), b: number() }), keys) }),
      (peer: Peer) =>
        peer.collection('coded', {
          codec: json<{ a: number; b: number }>(),
          merge: 'last-write-wins'
        })
    ]
    for (const open of kinds) {
      const rows = await loaded(
        createCollection(dynameshOptions<{ a: number; b: number }>(open(ada)))
      )
      await rows.insert(['x', 'y'].map(id => ({ id, a: 0, b: 0 }))).when('settled')
      const edit = createTransaction({
        autoCommit: false,
        mutationFn: ({ transaction }) => rows.utils.acceptMutations(transaction)
      })
      edit.mutate(() => [rows.update('x', draft => void (draft.a = 1)), rows.delete('y')])
      await open(ada).update('x', () => ({ a: 0, b: 2 }))
      await edit.commit()
      expect((await open(ben).entries()).entries).toEqual([{ id: 'x', value: { a: 1, b: 2 } }])
    }
  })

  test('an edit is carried over to a newer value by the rules of each type', () => {
    const type = record({
      votes: map(counter()),
      tags: set(),
      size: number(),
      at: register({ x: 0, y: 0 })
    })
    const before = {
      votes: { soup: 1, rice: 1, fish: 1 },
      tags: ['a', 'b'],
      size: 1,
      at: { x: 0, y: 0 }
    }
    const after = { votes: { soup: 2, rice: 2 }, tags: ['b', 'c'], size: 2, at: { x: 1, y: 0 } }
    const now = {
      votes: { soup: 4, fish: 1, pie: 1 },
      tags: ['a', 'd'],
      size: 4,
      at: { x: 0, y: 1 }
    }
    expect(rebased(type, { before, after, now })).toEqual({
      votes: { soup: 5, rice: 2, pie: 1 },
      tags: ['c', 'd'],
      size: 2,
      at: after.at
    })
  })

  test('a query sorts by position as inOrder does', async () => {
    const { ada } = await twoUsers()
    const rows = await loaded(
      createCollection(dynameshOptions(ada.collection('cards', { of: record({ place: place() }) })))
    )
    const sorted = await loaded(
      createLiveQueryCollection(query =>
        query.from({ row: rows }).orderBy(({ row }) => row.place.position)
      )
    )
    for (const id of 'abcdef')
      rows.insert({ id, place: placeFor(sorted.toArray, id, { index: sorted.size >> 1 }) })
    await rows
      .update('a', draft => void (draft.place = placeFor(sorted.toArray, 'a', { before: 'b' })))
      .when('settled')
    for (const items of [sorted.toArray, inOrder(rows.toArray)])
      expect(items.map(({ id }) => id).join('')).toBe('abdfec')
  })
})

describe('groups', () => {
  async function boards() {
    const users = await twoUsers()
    const atServer = tasksOf(users.cluster.server)
    for (const group of ['home', 'work', 'club']) await atServer.in(group).put('x', task(group))
    return { ...users, atServer }
  }

  test('one query finds my rows in several groups, and writes go to the group of their row', async () => {
    const { ada, atServer } = await boards()
    const rows = await loaded(
      createCollection(dynameshOptions(tasksOf(ada), { groups: ['home', 'work'] }))
    )
    const mine = await loaded(
      createLiveQueryCollection(query =>
        query.from({ row: rows }).where(({ row }) => eq(row.owner, 'ada'))
      )
    )
    expect([...mine.keys()]).toEqual(['home/x', 'work/x'])
    await rows.update('work/x', draft => void (draft.owner = 'ben')).when('settled')
    await rows.insert({ id: 'y', group: 'home', ...task('Y') }).when('settled')
    expect([...mine.keys()]).toEqual(['home/x', 'home/y'])
    expect([(await atServer.in('work').get('x')).value, await atServer.in('home').keys()]).toEqual([
      task('work', 'ben'),
      ['x', 'y']
    ])
    expect(rows.getKeyFromItem({ id: 'c', group: 'a/b', ...task('') })).not.toBe(
      rows.getKeyFromItem({ id: 'b/c', group: 'a', ...task('') })
    )
  })

  test('setGroups adds and removes rows, and leaves the others alone', async () => {
    const { ada } = await boards()
    const rows = await loaded(createCollection(dynameshOptions(tasksOf(ada), { groups: [] })))
    rows.utils.setGroups(['home', 'work'])
    await until(() => rows.size === 2)
    const home = rows.get('home/x')
    for (const groups of [['home'], ['home', 'work'], ['club', 'home', 'home']])
      rows.utils.setGroups(groups)
    expect(rows.has('work/x')).toBe(false)
    await eventually(() =>
      expect([[...rows.keys()], rows.utils.state.snapshot().isWhole]).toEqual([
        ['club/x', 'home/x'],
        true
      ])
    )
    expect(rows.get('home/x')).toBe(home)
  })

  test('the groups can be the ids of another collection', async () => {
    const { ada, ben } = await boards()
    const namesOf = (peer: Peer) => peer.collection('boards', { of: text() })
    await Promise.all([namesOf(ben).put('home', 'Home'), namesOf(ben).put('work', 'Work')])
    const rows = await loaded(
      createCollection(dynameshOptions(tasksOf(ada), { groups: namesOf(ada) }))
    )
    expect([...rows.keys()]).toEqual(['home/x', 'work/x'])
    await Promise.all([namesOf(ben).delete('home'), namesOf(ben).put('club', 'Club')])
    await eventually(() => expect([...rows.keys()]).toEqual(['club/x', 'work/x']))
  })

  test('a group that is no longer shared loses its rows, and stops no other', async () => {
    const { cluster, ada } = await boards()
    const rows = await loaded(
      createCollection(dynameshOptions(tasksOf(ada), { groups: ['home', 'work'] }))
    )
    await cluster.setGrants(ada, [{ prefix: 'tasks:home', read: true, write: true }])
    await eventually(() =>
      expect(rows.utils.state.snapshot().errors).toMatchObject([
        { group: 'work', error: { code: 'ERR_FORBIDDEN' } }
      ])
    )
    await rows.update('home/x', draft => void (draft.done = true)).when('settled')
    expect([rows.status, [...rows.keys()]]).toEqual(['ready', ['home/x']])
  })
})

test('mistakes get clear errors', async () => {
  const { ada, rows } = await begin()
  const tasks = tasksOf(ada)
  expect(() => dynameshOptions(undefined as never)).toThrow(/needs a collection/)
  expect(() => dynameshOptions(tasks, { group: ['home'] } as never)).toThrow(/did you mean groups/)
  expect(() => dynameshOptions(tasks, { groups: 'home' as never })).toThrow(/array of strings/)
  expect(() => dynameshOptions(tasks, { field: 'id' })).toThrow(/field must be/)
  expect(() => dynameshOptions(ada.collection('notes', { of: text() }))).toThrow(
    /is a string.*field: 'value'/
  )
  expect(() => dynameshOptions(ada.collection('notes', { of: record({ id: text() }) }))).toThrow(
    /has a field id of its own/
  )
  expect(() => rows.utils.setGroups(['home'])).toThrow(/made with an array of groups/)
  expect(() => rows.insert({ id: 7 as never, ...task('Seven') })).toThrow(
    /id of a row must be a string/
  )
})
