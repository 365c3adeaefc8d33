/**
 * Disambiguates numbers and dates such as `1.234` and `01/02/2027` for `dynamesh import`, where no
 * flag says how to read them. A *spelling* is a convention, such as a decimal comma or the day
 * first.
 *
 * The other values of the column decide. If it also has `31/01/2027`, which can only have the day
 * first, that *proves* the spelling for the column. Such a value may come later in the file. So the
 * first ambiguous value sets `survey` to `'wanted'`. The caller then makes an extra pass over the
 * whole file, the *survey*, and reads the value again.
 */
import { columnsMax } from '../limits.ts'

/** What a text means in each spelling that it fits. */
export type Readings<Spelling extends string> = ReadonlyMap<Spelling, string>

export class Spellings {
  survey: 'not needed' | 'wanted' | 'running' | 'done' = 'not needed'
  /** By column, the spellings of the values that can be read in one way only. */
  readonly #proven = new Map<string, Set<string>>()

  /** Chooses one of a value's readings. Returns `undefined` if the value stays ambiguous. */
  choose(column: string, readings: Readings<string>): string | undefined {
    const [first, second] = readings
    if (first === undefined) return undefined
    const [firstSpelling, firstMeaning] = first
    const proven = this.#proven.get(column)
    if (second === undefined) {
      // The value fits only one spelling, and so proves it. `columnsMax` bounds the memory.
      if (this.#proven.size < columnsMax)
        this.#proven.set(column, (proven ?? new Set<string>()).add(firstSpelling))
      return firstMeaning
    }
    const [secondSpelling, secondMeaning] = second
    // During the survey any reading will do, because that pass only collects proofs, and imports
    // nothing.
    if (firstMeaning === secondMeaning || this.survey === 'running') return firstMeaning
    if (this.survey !== 'done') {
      this.survey = 'wanted'
      return undefined
    }
    const isFirstProven = proven?.has(firstSpelling) === true
    const isSecondProven = proven?.has(secondSpelling) === true
    // A column that proves both spellings, or neither, does not decide.
    if (isFirstProven === isSecondProven) return undefined
    return isFirstProven ? firstMeaning : secondMeaning
  }
}
