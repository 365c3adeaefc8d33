/**
 * The number of the format in which this version stores its data. `docs/reference/stored-formats.md`
 * lists the formats, and says what to do for a new one.
 *
 * There are two numbers. The *format* rises with every change of the stored rows. The *label* rises
 * only when an older release could no longer use the storage, because rows were converted.
 */
import { StoreError } from './errors.ts'

/** The format of the rows that this version writes. */
export const storedFormat = 3

/**
 * The oldest format whose rows are used as they are, because later ones have only added kinds of
 * rows. Each format before it has a step in `store/engine/disk/earlier-releases/migration/migration.ts`.
 */
export const unconvertedFormat = 2

/**
 * The *label*, which is the number on the outside of a storage: in a folder's `FORMAT` file, and as
 * the version of an IndexedDB database. Every release refuses a higher one before it touches
 * anything, so a peer can be rolled back only while it stays the same. Formats 1 and 2 were both
 * released with the label 1. A format that converts rows has its own number as its label.
 */
export const storedLabel: number = unconvertedFormat > 2 ? unconvertedFormat : 1

/**
 * The first release that reads {@link unconvertedFormat}. It is stored beside the label, and told
 * to people who have an older one.
 */
export const readableSince = '0.1.0'

/**
 * Makes the error for a storage that a later release wrote. `found` is the number in that storage,
 * or `undefined` if it is damaged. `needs` is the first release that can read it, if that is known.
 * `details` are added to the error's details.
 */
export function unknownFormatError(
  location: string,
  found: number | undefined,
  needs?: string,
  details: object = {}
): StoreError {
  const format = found === undefined ? 'a later format' : `format ${found}`
  const release = needs === undefined ? 'a newer dynamesh' : `dynamesh ${needs} or newer`
  const message =
    `The storage ${location} has ${format}, which this dynamesh does not know. ` +
    `Install ${release}; nothing was changed.`
  return new StoreError('ERR_STORE_VERSION', message, {
    details: { ...details, location, found, supported: storedLabel, needs }
  })
}
