/** The model of an expense book. The tests use it as the app does, and give it to `--model`. */
import type { FileReference } from '../../../../src/entry/nodejs-files.ts'
import {
  counter,
  encrypted,
  flag,
  json,
  map,
  number,
  record
} from '../../../../src/entry/nodejs.ts'
import { register, set, text, type Peer } from '../../../../src/entry/nodejs.ts'
import { defineTeams } from '../../../../src/entry/teams.ts'

export const rules = defineTeams({
  roles: { admin: { expenses: 'write', members: 'manage' }, member: { expenses: 'own' } },
  private: { settings: 'write' }
})

const expense = record({
  title: text(),
  euros: number(),
  paid: flag(),
  likes: counter(),
  tags: set(),
  shares: map(record({ cents: counter(), note: text() })),
  photo: register<FileReference | null>(null)
})
const keys = [{ id: 'one', key: new Uint8Array(32).fill(7) }]

export const paint = {
  title: 'Paint',
  euros: 80,
  paid: false,
  likes: 3,
  tags: ['house'],
  shares: { ada: { cents: 4000, note: '' } },
  photo: null
}

export const collections = {
  expenses: { of: expense },
  secrets: { of: encrypted(record({ pin: text() }), keys) },
  settings: { codec: json(), merge: 'last-write-wins' }
} as const

export const expensesOf = (peer: Peer) => peer.collection('expenses', collections.expenses)
export const secretsOf = (peer: Peer) => peer.collection('secrets', collections.secrets)
export const settingsOf = (peer: Peer) => peer.collection('settings', collections.settings)
