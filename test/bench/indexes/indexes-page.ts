/** The visits whose CPU time `../indexes.ts` compares. Each returns what it has found. */
import { number, record, text, type Peer } from '../../../src/entry/browser-split.ts'
import { openGroups } from '../../../src/entry/groups.ts'
import { indexOf } from '../../../src/entry/indexes.ts'
import { until } from '../../../src/store/support/live.ts'

const groups = openGroups()
const editsCount = 200
const { signal } = new AbortController()
const entry = record({ kind: text(), at: number(), note: text() })

async function open(id: string) {
  const peer = await groups.open(id)
  return { peer, log: peer.collection('log', { of: entry }) }
}

const untilSent = (peer: Peer) =>
  until(peer.group(), state => state.mailbox === 'synced' && state.isInMailbox === true, signal)

async function openAndEdit(id: string) {
  const { log } = await open(id)
  await log.put('latest', { kind: 'feed', at: -1, note: `visit ${Date.now()}` })
  return log
}

function indexesOf(log: Awaited<ReturnType<typeof open>>['log'], version: number) {
  const byTime = indexOf(log, { name: 'time', version, keys: ({ kind, at }) => [[kind, at]] })
  const byWord = indexOf(log, {
    name: 'word',
    version,
    keys: ({ note }) => note.split(/\W+/).map(word => [word])
  })
  return { byTime, byWord }
}

let editing: (() => Promise<unknown>) | undefined

const indexesPage = {
  async fill(relays: string, count: number): Promise<string> {
    const { id } = await groups.create({ relays })
    const { peer, log } = await open(id)
    for (let start = 0; start < count; start += 500)
      await peer.batch(batch => {
        for (let at = start; at < Math.min(count, start + 500); at++) {
          const note = at % 2500 === 9 ? 'another tooth came' : `slept well, room ${at % 50}`
          batch.put(log, `entry${at}`, { kind: at % 900 === 3 ? 'dose' : 'feed', at, note })
        }
      })
    await untilSent(peer)
    await peer.stop()
    return id
  },

  async rows(id: string): Promise<string> {
    return String((await (await openAndEdit(id)).entries({ limit: 40 })).entries.length)
  },

  async scan(id: string): Promise<string> {
    const values = (await (await openAndEdit(id)).entries()).entries.map(({ value }) => value)
    const doses = values.filter(({ kind }) => kind === 'dose').map(({ at }) => at)
    return `${Math.max(...doses)} ${values.filter(({ note }) => note.includes('tooth')).length}`
  },

  /** A new `version` builds both indexes, and the visit lasts until they are stored. */
  async find(id: string, version: number, isBuild: boolean): Promise<string> {
    const log = await openAndEdit(id)
    const { byTime, byWord } = indexesOf(log, version)
    if (isBuild) await Promise.all([byTime.current(), byWord.current()])
    const [doses, teeth] = await Promise.all([
      byTime.entries({ prefix: ['dose'], reverse: true, limit: 1 }),
      byWord.entries({ prefix: ['tooth'] })
    ])
    return `${doses.entries[0]?.value.at} ${teeth.entries.length}`
  },

  /** The function is a closure, so each visit checks its index. A minifier would inline a helper. */
  async findByClosure(id: string, field: 'note' | 'kind'): Promise<string> {
    const index = indexOf(await openAndEdit(id), {
      keys: value => value[field].split(/\W+/).map(word => [word])
    })
    return String(await index.count({ prefix: ['tooth'] }))
  },

  /** Both kinds of edits are made in a group with people, which a history needs. */
  async prepareEdits(id: string, hasFeatures: boolean): Promise<void> {
    const [{ people }, { history }] = await Promise.all([
      import('../../../src/entry/groups-people.ts'),
      import('../../../src/entry/groups-history.ts')
    ])
    const withPeople = openGroups({ people, history })
    const peer = await withPeople.open(id)
    const plain = peer.collection('log', { of: entry })
    const log = hasFeatures ? withPeople.history.keep(plain) : plain
    const indexes = hasFeatures ? Object.values(indexesOf(plain, 1)) : []
    const settled = () => Promise.all([untilSent(peer), ...indexes.map(index => index.current())])
    await settled()
    editing = async () => {
      for (let count = 0; count < editsCount; count++)
        await log.update(`entry${count}`, old => old && { ...old, at: old.at + 1 })
      await settled()
    }
  },

  edit: async (): Promise<unknown> => editing?.()
}

Object.assign(globalThis, { indexesPage })
