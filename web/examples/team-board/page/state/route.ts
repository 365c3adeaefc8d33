/** What is open, as the address has it: `#mine`, `#join/CODE`, `#BOARD`, or `#BOARD/CARD`. */
import { useSyncExternalStore } from 'react'

export const myCards = 'mine'
export const joining = 'join'

export const linkTo = (...ids: readonly string[]): string =>
  `#${ids.map(encodeURIComponent).join('/')}`

export function goTo(...ids: readonly string[]): void {
  location.hash = linkTo(...ids)
}

export function useRoute(): {
  readonly board: string | undefined
  readonly card: string | undefined
} {
  const hash = useSyncExternalStore(subscribe, () => location.hash)
  const [board, card] = hash.slice(1).split('/').filter(Boolean).map(decoded)
  return { board, card }
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part)
  } catch {
    return part
  }
}

function subscribe(listener: () => void): () => void {
  addEventListener('hashchange', listener)
  return () => removeEventListener('hashchange', listener)
}
