/** The board that the sample accounts find at the first start. */
import type { Peer } from 'dynamesh'
import { agree } from 'dynamesh/agree'
import { placesFor } from 'dynamesh/order'
import { collectionsOf, ownId } from 'dynamesh/teams'
import { accounts } from '../accounts.ts'
import { columns, labels, lastNumberOf, model, newId } from '../model.ts'
import type { Patiently } from './patience.ts'
import type { Boards } from './rules.ts'

type Sample = readonly [column: string, title: string, label: string, assignee: string]

const samples: readonly Sample[] = [
  ['To do', 'Write the welcome email', 'Docs', 'cyd'],
  ['To do', 'Add a dark theme to the shop', 'Design', ''],
  ['To do', 'Search finds nothing for plurals', 'Bug', 'ben'],
  ['To do', 'Let customers save a cart for later', 'Feature', 'ada'],
  ['Doing', 'Redesign the checkout page', 'Design', 'ada'],
  ['Doing', 'Pay by bank transfer', 'Feature', 'ben'],
  ['Doing', 'Prices are rounded twice', 'Bug', 'cyd'],
  ['Review', 'Explain shipping costs', 'Docs', 'ada'],
  ['Review', 'Send a receipt after each order', 'Feature', 'cyd'],
  ['Done', 'Choose the typefaces', 'Design', 'ben'],
  ['Done', 'The logo is blurred on phones', 'Bug', 'ada']
]

/**
 * Numbered cards fill the board up to `cardCount`, to try a large one. Each id is made outside the
 * step that writes it, so a step that is repeated adds nothing twice.
 */
export async function addSampleBoard(
  peer: Peer,
  teams: Boards,
  cardCount: number,
  patiently: Patiently
): Promise<void> {
  if ((await patiently(() => teams.all.entries({ r: 2, limit: 1 }))).entries.length > 0) return
  const board = newId()
  await patiently(() => teams.found('ada', 'Sample shop launch', { id: board }))
  await patiently(() => teams.add(board, ['ben', 'cyd'], 'member'))

  const all = [
    ...samples,
    ...Array.from({ length: Math.max(cardCount - samples.length, 0) }, numbered)
  ]
  const cards = columns.flatMap(column => {
    const own = all.filter(([inColumn]) => inColumn === column)
    const ids = own.map(() => newId())
    return placesFor([], ids, { column }).map((place, index) => {
      const [, title, label, assignee] = own[index] as Sample
      return { id: ids[index] as string, value: { title, label, assignee, place } }
    })
  })
  const lists = collectionsOf(peer, model).team(board)
  // The workers share one iterator, so that a hundred writes are in flight.
  const waiting = cards.entries()
  const work = async (): Promise<void> => {
    for (const [index, { id, value }] of waiting) {
      await patiently(() => lists.board.put(id, value))
      await patiently(() => lists.records.put(id, index + 1))
    }
  }
  await Promise.all(Array.from({ length: 100 }, work))
  await patiently(() => agree(peer, lastNumberOf(board), () => cards.length))
  await addComments(
    peer,
    board,
    cards.find(({ value }) => value.place.column === 'Doing')?.id ?? '',
    patiently
  )
}

function numbered(_: unknown, index: number): Sample {
  return [
    columns[index % 4] ?? '',
    `Sample card ${index + 1}`,
    labels[index % 5] ?? '',
    accounts[index % 7]?.id ?? ''
  ]
}

async function addComments(
  peer: Peer,
  board: string,
  card: string,
  patiently: Patiently
): Promise<void> {
  const comments = collectionsOf(peer, model).team(board).comments.in(card)
  for (let number = 1; number <= 12; number++) {
    const comment = {
      text: `Sample comment ${number}`,
      writtenAt: new Date(Date.now() - (13 - number) * 3_600_000).toISOString()
    }
    const id = ownId(accounts[number % 3]?.id ?? '')
    await patiently(() => comments.put(id, comment))
  }
}
