/**
 * What a drag needs of the screen: a copy of the card, the place under the pointer, and scrolling
 * at the edges.
 */
import type { Destination } from 'dynamesh/order'

interface Point {
  readonly x: number
  readonly y: number
}

const edgePixels = 40
const scrollPixels = 8

/** A copy of the card that has `part`, which floats over the page. */
export function ghostOf(part: Element): HTMLElement {
  const card = part.closest('.card') as HTMLElement
  const { left, top, width } = card.getBoundingClientRect()
  const ghost = card.cloneNode(true) as HTMLElement
  ghost.removeAttribute('id')
  ghost.inert = true
  ghost.classList.add('ghost')
  Object.assign(ghost.style, { left: `${left}px`, top: `${top}px`, width: `${width}px` })
  return document.body.appendChild(ghost)
}

export function destinationAt(point: Point): Destination | undefined {
  const section = columnAt(point)
  if (section === undefined) return undefined
  const column = section.dataset['column']
  const cards = [...section.querySelectorAll<HTMLElement>('[data-card]')]
  const next = cards.find(
    card => card.getBoundingClientRect().top + card.offsetHeight / 2 > point.y
  )
  return next === undefined
    ? { column, after: cards.at(-1)?.dataset['card'] }
    : { column, before: next.dataset['card'] }
}

export function scrollAt(point: Point): void {
  const speed = (at: number, start: number, end: number): number =>
    at < start + edgePixels ? -scrollPixels : at > end - edgePixels ? scrollPixels : 0
  for (const scroller of [
    document.querySelector('.columns'),
    columnAt(point)?.querySelector('ul')
  ]) {
    const box = scroller?.getBoundingClientRect()
    if (box !== undefined)
      scroller?.scrollBy(speed(point.x, box.left, box.right), speed(point.y, box.top, box.bottom))
  }
}

function columnAt({ x, y }: Point): HTMLElement | undefined {
  return document.elementFromPoint(x, y)?.closest<HTMLElement>('[data-column]') ?? undefined
}
