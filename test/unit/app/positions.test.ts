/**
 * The order of items on one device: where they go, and how long their positions get.
 * `order.test.ts` has several devices.
 */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { positionBetween, rankOf } from '../../../src/app/order/positions.ts'
import {
  inColumns,
  inOrder,
  place,
  placeFor,
  placesFor,
  type Destination,
  type Place,
  type Placed
} from '../../../src/entry/order.ts'
import { sample } from '../../setup/sample.ts'

interface Card {
  readonly id: string
  readonly place: Place
}

const card = (id: string, position: string, column = ''): Card => ({
  id,
  place: { column, position }
})
const idsOf = (items: readonly Placed[]): string => items.map(({ id }) => id).join(' ')

function placed(cards: readonly Card[], id: string, destination?: Destination): readonly Card[] {
  return [...cards.filter(each => each.id !== id), { id, place: placeFor(cards, id, destination) }]
}

function listOf(ids: readonly string[], column = ''): readonly Card[] {
  return placesFor([], ids, { column }).map((each, index) => ({
    id: ids[index] as string,
    place: each
  }))
}

const board = [...listOf(['a', 'b', 'c'], 'open'), ...listOf(['x', 'y'], 'done')]

test.each<[string, Destination, string, string]>([
  ['n', { column: 'open' }, 'a b c n', 'x y'],
  ['n', { column: 'open', index: 0 }, 'n a b c', 'x y'],
  ['n', { column: 'done', index: 99 }, 'a b c', 'x y n'],
  ['n', { before: 'b' }, 'a n b c', 'x y'],
  ['n', { after: 'x' }, 'a b c', 'x n y'],
  ['a', {}, 'b c a', 'x y'],
  ['a', { index: 1 }, 'b a c', 'x y'],
  ['c', { before: 'a' }, 'c a b', 'x y'],
  ['b', { before: 'y' }, 'a c', 'x b y'],
  ['b', { column: 'done', before: undefined }, 'a c', 'x y b'],
  ['b', { before: 'b' }, 'a b c', 'x y'],
  ['b', { after: 'b' }, 'a b c', 'x y'],
  ['a', { before: 'deleted' }, 'b c a', 'x y'],
  ['a', { column: 'done', after: 'b' }, 'b c', 'x y a']
])('%s placed at %j gives "%s" and "%s"', (id, destination, open, done) => {
  const cards = placed(board, id, destination)
  expect([idsOf(inOrder(cards, 'open')), idsOf(inOrder(cards, 'done'))]).toEqual([open, done])
})

test('an item that is where it is to go keeps its place', () => {
  for (const destination of [{ after: 'a' }, { before: 'c' }, { index: 1 }])
    expect(placeFor(board, 'b', destination)).toBe(board[1]?.place)
})

test('several items are placed behind each other, wherever they came from', () => {
  const ids = ['y', 'new', 'a']
  const places = placesFor(board, ids, { before: 'c' })
  const cards = [
    ...board.filter(({ id }) => !ids.includes(id)),
    ...places.map((each, index) => ({ id: ids[index] as string, place: each }))
  ]
  expect(idsOf(inOrder(cards, 'open'))).toBe('b y new a c')
})

test('the items of a column that was removed show in the first one, and can be moved from there', () => {
  const columns = (cards: readonly Card[]) =>
    [...inColumns(cards, ['open', 'doing'])].map(([name, own]) => `${name}: ${idsOf(own)}`)
  expect(columns(board)).toEqual(['open: a b c x y', 'doing: '])
  expect(columns(placed(board, 'y', { column: 'open', before: 'b' }))).toEqual([
    'open: a y b c x',
    'doing: '
  ])
})

test('items without a place come first, by their ids, and take others between them', () => {
  const entries = [
    { id: 'b', value: {} },
    { id: 'a', value: { place: 7 } },
    { id: 'c', value: null },
    card('z', '51')
  ] as unknown as Card[]
  expect(idsOf(inOrder(entries))).toBe('a b c z')
  expect(idsOf(inOrder(placed(placed(entries, 'n', { after: 'a' }), 'm', { index: 0 })))).toBe(
    'm a n b c z'
  )
})

test('positions that an app made with fractional-indexing by itself keep their order by code unit', () => {
  const cards = [card('4', 'a0l'), card('3', 'a0V'), card('1', 'Zz'), card('2', 'a0')]
  expect(idsOf(inOrder(placed(cards, 'n', { index: 3 })))).toBe('1 2 3 n 4')
})

test('a row that is changed in place is sorted by its new position', () => {
  const rows = [card('a', '51'), { ...card('b', '52') }]
  inOrder(rows)
  Object.assign(rows[1] as Card, card('b', '49'))
  expect(idsOf(inOrder(rows))).toBe('b a')
})

const anyPosition = fc.oneof(
  fc.constantFrom(
    '',
    '51',
    '51051',
    '0',
    '510',
    '11111',
    '11112',
    '111112',
    '89999',
    '8999999999999999',
    'a0',
    'a!',
    '5a',
    '\ud800'
  ),
  fc.constantFrom(`51${'9'.repeat(4000)}`, `51${'1'.repeat(4000)}2`, '9'.repeat(100_000)),
  fc.stringMatching(/^(5[1-3][1289]{0,12}0){0,2}5[1-3][1289]{0,12}$/),
  fc.string({ unit: 'binary' })
)
const anyMoves = fc.array(fc.record({ item: fc.nat(12), index: fc.nat(12) }), { maxLength: 25 })

test('among equal, missing and damaged positions, a move puts its item where it was to go, and moves no other', async () => {
  await fc.assert(
    fc.property(
      fc.array(anyPosition, { maxLength: 4 }),
      fc.array(fc.nat(), { maxLength: 8 }),
      anyMoves,
      (positions, picks, moves) => {
        const idOf = (number: number): string =>
          `${number % 2 === 0 ? 'a long beginning that they share ' : ''}${number}`
        let cards: readonly Card[] = picks.map((pick, index) =>
          card(idOf(index), positions[pick % positions.length] ?? '')
        )
        let expected = inOrder(cards.toReversed()).map(({ id }) => id)
        for (const { item, index } of moves) {
          expected = expected.filter(id => id !== idOf(item)).toSpliced(index, 0, idOf(item))
          cards = placed(cards, idOf(item), { index })
          expect(inOrder(cards).map(({ id }) => id)).toEqual(expected)
        }
      }
    )
  )
})

/** The positions, in their order, after each insert has gone to the index that `choose` gives. */
function afterInserts(count: number, choose: (length: number) => number): readonly string[] {
  const [positions, ranks]: [string[], string[]] = [[], []]
  for (let made = 0; made < count; made++) {
    const index = made < 2 ? made : choose(made)
    const position = positionBetween(ranks[index - 1], ranks[index])
    positions.splice(index, 0, position)
    ranks.splice(index, 0, rankOf(position, `item ${made}`))
  }
  expect(ranks.findIndex((rank, index) => index > 0 && rank <= (ranks[index - 1] as string))).toBe(
    -1
  )
  expect(
    positions.findIndex(
      (position, index) => index > 0 && position <= (positions[index - 1] as string)
    )
  ).toBe(-1)
  return positions
}

const longest = (positions: readonly string[]): number =>
  Math.max(...positions.map(({ length }) => length))

test.each<[string, (length: number) => number]>([
  ['at the end', length => length],
  ['at the top', () => 0],
  ['behind the first item', () => 1],
  ['before the last item', length => length - 1]
])('positions stay short after thousands of inserts %s', (_where, choose) => {
  expect(longest(afterInserts(sample(10_000), choose))).toBeLessThanOrEqual(64)
})

test('inserts that always split the newest gap cost at most a digit each', () => {
  expect(longest(afterInserts(1000, length => length >> 1))).toBeLessThanOrEqual(1000)
})

test('positions sort in other locales as they do by code unit', () => {
  const positions = afterInserts(600, length =>
    length % 200 < 100 ? length >> 1 : (length * 7919) % 13
  )
  for (const locale of ['en', 'da', 'cs', 'th', 'et'])
    expect(positions.toReversed().sort(new Intl.Collator(locale).compare)).toEqual(positions)
})

test.each<[string, () => unknown, RegExp]>([
  [
    'a misspelt destination',
    () => placeFor(board, 'a', { befor: 'b' } as Destination),
    /did you mean before/
  ],
  ['an index in no column', () => placeFor(board, 'new', { index: 1 }), /needs its column/],
  ['two destinations', () => placeFor(board, 'a', { before: 'b', index: 0 }), /only one of/],
  [
    'the index of an item that was not found',
    () => placeFor(board, 'a', { index: -1 }),
    /index must be an integer/
  ],
  [
    'an item in place of its id',
    () => placeFor(board, 'a', { before: board[1] as never }),
    /before must be a string/
  ],
  [
    'a destination in place of the id',
    () => placeFor(board, { index: 0 } as never),
    /must be a string/
  ],
  [
    'the result of a hook in place of its entries',
    () => inOrder({ entries: board } as never),
    /array of entries/
  ],
  ['values without ids', () => inOrder([{ place: board[0]?.place }] as never), /each with its id/],
  ['a column that is no text', () => place(1 as never), /must be a string/]
])('%s is refused with a clear error', (_what, call, message) => {
  expect(call).toThrow(
    expect.objectContaining({ code: 'ERR_OPTIONS', message: expect.stringMatching(message) })
  )
})
