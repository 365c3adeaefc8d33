/** Numbers and texts as LevelDB writes them in manifests, tables and commits. */

/** Reads varints and length-prefixed strings. Reads past the end return 0. */
export class FieldReader {
  readonly #bytes: Uint8Array
  #at = 0

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#bytes.length
  }

  /** True if a read went past the end. */
  get isCut(): boolean {
    return this.#at > this.#bytes.length
  }

  number(): number {
    let value = 0
    for (let factor = 1; ; factor *= 128) {
      const byte = this.#bytes[this.#at++] ?? 0
      value += (byte % 128) * factor
      // Damage can make a number of any length.
      if (byte < 128 || factor > 2 ** 56) return value
    }
  }

  numbers(count: 2): [number, number]
  numbers(count: 3): [number, number, number]
  numbers(count: number): number[] {
    const numbers: number[] = []
    while (numbers.length < count) numbers.push(this.number())
    return numbers
  }

  bytes(count: number): Uint8Array {
    this.#at += count
    return this.#bytes.subarray(this.#at - count, this.#at)
  }

  skipText(): void {
    const bytes = this.number()
    this.#at += bytes
  }
}

/** `text` with its length before it. */
export function textField(text: Uint8Array): Buffer {
  const digits: number[] = []
  let left = text.length
  for (; left >= 128; left >>>= 7) digits.push(128 + (left % 128))
  return Buffer.concat([Buffer.of(...digits, left), text])
}
