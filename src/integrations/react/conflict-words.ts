/** The English texts of the screen on which a user chooses between concurrent edits. */

/** The texts of `ConflictReview`. A text that has a variable part is a function. */
export interface ConflictWords {
  /** The heading, for this number of entries. */
  readonly toReview: (count: number) => string
  /** The explanation below the heading. */
  readonly about: string
  /** The button of the value that the entry shows. */
  readonly keep: string
  /** The button of each other value. */
  readonly use: string
  /** Stands for the author of a value that this device wrote, if her name is not known. */
  readonly thisDevice: string
  /** Stands for the author of a value that another device wrote, if her name is not known. */
  readonly otherDevice: string
  readonly time: (wallTimeMs: number) => string
  /** A value as text, unless the app gives `renderValue`. */
  readonly value: (value: unknown) => string
  readonly choiceFailed: (error: Error) => string
  readonly readFailed: (error: Error) => string
}

export const conflictWords: ConflictWords = {
  toReview: count => `${count} to review`,
  about: 'These edits have crossed. Choose which one stays.',
  keep: 'Keep',
  use: 'Use instead',
  thisDevice: 'This device',
  otherDevice: 'Another device',
  time: ms => new Date(ms).toLocaleString(undefined, { dateStyle: 'medium', timeStyle: 'short' }),
  value: value => {
    if (value === '' || value === null) return '(empty)'
    if (typeof value === 'boolean') return value ? 'Yes' : 'No'
    return typeof value === 'string' ? value : JSON.stringify(value)
  },
  choiceFailed: ({ message }) => `Your choice was not saved. ${message}`,
  readFailed: ({ message }) => `The edits to review cannot be read. ${message}`
}
