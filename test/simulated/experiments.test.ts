/**
 * What the published experiments show, asserted; `npm run bench -- experiments` prints the numbers.
 */
import { describe, expect, test } from 'vitest'
import { long, sampleOf } from '../setup/sample.ts'
import { joinsAndLeaves, updatesPerSecond } from '../bench/experiments/joins-and-leaves.ts'
import { oneKeySet } from '../bench/experiments/one-key-set.ts'
import { shoppingCart } from '../bench/experiments/shopping-cart.ts'
import { siblingsWithDots, siblingsWithVector } from '../bench/experiments/sibling-explosion.ts'
import { shareOf, versionDivergence } from '../bench/experiments/version-divergence.ts'

/** Simulations are cheap, but can be slow on a busy machine. */
const timeout = 120_000

describe("Jepsen's one-key set", { ...long, timeout }, () => {
  test.each(
    sampleOf([
      { quorum: 1, partition: true },
      { quorum: 2, partition: true },
      { quorum: 1, partition: false },
      { quorum: 2, partition: false }
    ])
  )(
    'siblings joined by union lose none of 300 adds, R = W = $quorum, partition: $partition',
    async setting => {
      const outcome = await oneKeySet({ ...setting, merge: 'union', adds: 300 })
      expect(outcome).toMatchObject({
        acknowledged: 300,
        lost: 0,
        bothSidesWrote: setting.partition
      })
      expect(outcome.siblingsMost).toBeGreaterThan(2)
    }
  )

  test.each(
    sampleOf([
      { quorum: 2, partition: true },
      { quorum: 1, partition: false },
      { quorum: 2, partition: false }
    ])
  )(
    'last-write-wins loses more than a third of 500 adds, R = W = $quorum, partition: $partition',
    async setting => {
      const { acknowledged, lost } = await oneKeySet({
        ...setting,
        merge: 'last-write-wins',
        adds: 500
      })
      expect(acknowledged).toBe(500)
      expect(lost / acknowledged).toBeGreaterThan(1 / 3)
    }
  )
})

describe('joins and leaves under causal read-modify-write load', { ...long, timeout }, () => {
  test.each(
    sampleOf([
      { rounds: 10, calmMs: 300, clients: 40 },
      { rounds: 1, calmMs: 20_000, clients: 40 }
    ])
  )('lose no acknowledged update, $rounds times two joins and two leaves', async setting => {
    const outcome = await joinsAndLeaves(setting)
    expect(outcome).toMatchObject({
      lost: 0,
      joined: setting.rounds * 2,
      left: setting.rounds * 2,
      divergences: []
    })
    const updatesOfUnhindered = (setting.clients * updatesPerSecond * outcome.loadMs) / 1000
    expect(outcome.acknowledged).toBeGreaterThan(updatesOfUnhindered * 0.75)
    expect(outcome.keysMoved).toBeGreaterThan(setting.rounds * 5)
  })
})

describe('two clients that write in turn', { timeout }, () => {
  test('leave exactly two siblings after 100 writes, through one peer and through two', async () => {
    expect(await siblingsWithDots(100, 'one peer')).toBe(2)
    expect(await siblingsWithDots(100, 'two peers')).toBe(2)
  })

  test('leave a sibling per write with one version vector for the record', () => {
    expect(siblingsWithVector(100)).toBe(100)
  })
})

describe('the shopping cart', { ...long, timeout }, () => {
  test.each(sampleOf([{ quorum: 1 }, { quorum: 2 }]))(
    'loses no added item through partitions, and removed ones resurface, R = W = $quorum',
    async setting => {
      const outcome = await shoppingCart({ ...setting, carts: 20, changes: 25, partitions: true })
      expect(outcome).toMatchObject({ lost: 0, rejected: 0, divergences: [] })
      expect(outcome.adds).toBeGreaterThan(550)
      expect(outcome.cuts).toBeGreaterThan(1)
      expect(outcome.resurfaced).toBeGreaterThan(0)
    }
  )
})

describe('versions that a request sees', { ...long, timeout }, () => {
  const people = { people: 30, requests: 30 }

  test('are one where nobody else writes and nothing fails', async () => {
    expect(shareOf(await versionDivergence({ ...people, robotCarts: 0, failures: false }), 1)).toBe(
      1
    )
  })

  test('are at most two in failures, where each cart has one writer', async () => {
    const versions = await versionDivergence({ ...people, robotCarts: 0, failures: true })
    expect(shareOf(versions, 2)).toBeGreaterThan(0)
    expect(shareOf(versions, 3, Infinity)).toBe(0)
  })

  test('are three or more when robots write one cart concurrently', async () => {
    const versions = await versionDivergence({ ...people, robotCarts: 4, failures: false })
    expect(shareOf(versions, 3, Infinity)).toBeGreaterThan(0)
  })
})
