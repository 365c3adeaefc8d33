/**
 * The ledger of the note that everybody overwrites. Each text is written in one batch with an entry
 * of the same name. So a device that shows that entry has got the text too, whatever has happened
 * to its author, and must account for it.
 */
import type { View } from './page.ts'

export const noteId = 'the note'

/** One write of the note, with the texts that its author had on her screen. */
export interface WrittenNote {
  readonly text: string
  readonly seen: readonly string[]
}

/** Each text is shown, is listed as a conflict, or was replaced by somebody who had seen it. */
export function noteProblems(written: readonly WrittenNote[], view: View): readonly string[] {
  const { entryIds, noteTexts } = view
  if (noteTexts === undefined) return []
  const arrived = written.filter(({ text }) => entryIds.includes(text))
  const replaced = new Set(arrived.flatMap(({ seen }) => seen))
  return [
    ...arrived
      .filter(({ text }) => !noteTexts.includes(text) && !replaced.has(text))
      .map(({ text }) => `has lost ${text}, which nobody has replaced`),
    ...noteTexts
      .filter(text => !entryIds.includes(text))
      .map(text => `shows ${text}, whose write the group lacks`)
  ]
}
