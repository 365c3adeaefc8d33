/**
 * Where an arrow key takes a card: past its neighbour, or to the same height in the next column.
 */
import type { Destination } from 'dynamesh/order'

export function destinationOfKey(
  key: string,
  id: string,
  sorted: ReadonlyMap<string, readonly { id: string }[]>
): Destination | undefined {
  const all = [...sorted]
  const x = all.findIndex(([, cards]) => cards.some(card => card.id === id))
  const [column, cards = []] = all[x] ?? []
  const y = cards.findIndex(card => card.id === id)
  const [above, below] = [cards[y - 1], cards[y + 1]]
  if (key === 'ArrowUp') return above && { column, before: above.id }
  if (key === 'ArrowDown') return below && { column, after: below.id }
  const next = key === 'ArrowLeft' ? all[x - 1] : key === 'ArrowRight' ? all[x + 1] : undefined
  return next && { column: next[0], before: next[1][y]?.id }
}
