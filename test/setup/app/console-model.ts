/** The model of an app, for the tests of the console. */
import { counter, flag, json, map, number, record, set, text } from '../../../src/entry/nodejs.ts'
import type { Peer } from '../../../src/entry/nodejs.ts'

const expense = record({
  title: text(),
  euros: number(),
  paid: flag(),
  likes: counter(),
  tags: set(),
  shares: map(number())
})

export const collections = {
  expenses: { of: expense },
  settings: { codec: json<unknown>(), merge: 'last-write-wins' }
} as const

export const expensesOf = (peer: Peer, team: string) =>
  peer.collection('expenses', collections.expenses).in(team)

export const settingsOf = (peer: Peer) => peer.collection('settings', collections.settings)

export const paint = {
  title: 'Paint',
  euros: 800,
  paid: false,
  likes: 3,
  tags: ['diy'],
  shares: {}
}
