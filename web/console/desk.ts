/** What all parts of the console share. */
import { createContext } from 'preact'
import { useContext } from 'preact/hooks'
import type { Overview, Shape } from './command.ts'
import type { Place } from './place.ts'

/** An entry that exists, or a new one for a list. */
export type Wanted = { readonly key: string } | { readonly list: string; readonly shape: Shape }

export interface Desk {
  readonly overview: Overview
  /** By the id of each team. */
  readonly teamNames: ReadonlyMap<string, string>
  readonly showsInternal: boolean
  /** Rises with each change, so that all views read again. */
  readonly revision: number
  readonly go: (place: Place) => void
  readonly open: (wanted: Wanted) => void
  /** Tells the operator what a change has done. */
  readonly changed: (words: string) => void
}

export const DeskContext = createContext<Desk | undefined>(undefined)
export const useDesk = (): Desk => useContext(DeskContext) as Desk

/** What is on the screen follows the users' changes this often. */
export const followEveryMs = 3000
