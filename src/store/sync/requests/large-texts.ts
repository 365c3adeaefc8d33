/**
 * Lazy decoding of the texts in a read's result. A result gives each value both as bytes and as
 * text. For a large value, `text` and `texts` are getters, which decode the bytes at their first
 * use.
 */
import type { GetResult, SiblingInfo } from '../../api/requests.ts'
import { textOf } from '../../support/text.ts'

/**
 * A larger value becomes text only when the text is asked for. Strings lie on the JavaScript heap,
 * which is limited, and byte arrays lie outside it. If a write of 1 MiB woke 1,000 feeds at once,
 * and each decoded the value, the texts would take 1 GiB of the heap.
 */
const smallBytesMax = 4096

/** Decodes a small value. Returns `undefined` for a large one, see {@link withLargeTexts}. */
export function smallTextOf(value: Uint8Array): string | undefined {
  return value.length > smallBytesMax ? undefined : textOf(value)
}

/**
 * Takes a result whose texts were made by {@link smallTextOf}, and installs the getters for the
 * texts of its large values. It changes the result in place.
 */
export function withLargeTexts<Result extends Pick<GetResult, 'siblings' | 'texts'>>(
  result: Result
): Result {
  for (const sibling of result.siblings) {
    if ((sibling.value?.length ?? 0) <= smallBytesMax) continue
    Object.defineProperty(sibling, 'text', textProperty)
    Object.defineProperty(result, 'texts', textsProperty)
  }
  return result
}

const madeTexts = new WeakMap<SiblingInfo, string | undefined>()

const textProperty = {
  get(this: SiblingInfo): string | undefined {
    if (!madeTexts.has(this)) madeTexts.set(this, textOf(this.value as Uint8Array))
    return madeTexts.get(this)
  }
}

const textsProperty = {
  get(this: Pick<GetResult, 'siblings'>): GetResult['texts'] {
    return this.siblings.filter(({ value }) => value !== undefined).map(({ text }) => text)
  }
}
