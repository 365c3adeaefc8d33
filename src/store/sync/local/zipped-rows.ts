/**
 * A k-way merge of sorted scans, which `stored-view.ts` uses to read several kinds of rows side by
 * side. It is a full outer join by the rows' `name`: each name appears once, with the value that
 * each source has for it. For the sources `a=1, b=2` and `b=3`, the result has `a=[1, undefined]`
 * and `b=[2, 3]`.
 *
 * Sources and result are streams of pages, so that only a page, and not each row, costs an `await`.
 */

interface NamedRow {
  /** The key as a string, so that it can be compared with `===` and `<`. */
  readonly name: string
  readonly key: Uint8Array
  readonly value: Uint8Array | undefined
}

export type RowSource = AsyncGenerator<readonly NamedRow[], void, undefined>

/** A key, with the value that each source has for it. */
interface ZippedRow extends Omit<NamedRow, 'value'> {
  readonly values: readonly (Uint8Array | undefined)[]
}

/**
 * Merges the sources, which must all be sorted by name in the direction of `reverse`. A page of the
 * result ends as soon as one source's page is used up, because that source's next row may come
 * before all others.
 */
export async function* zipped(
  sources: readonly RowSource[],
  reverse: boolean
): AsyncGenerator<readonly ZippedRow[], void, undefined> {
  const cursors = sources.map(source => new Cursor(source))
  try {
    for (;;) {
      await Promise.all(cursors.filter(each => each.isUsedUp).map(each => each.read()))
      const page: ZippedRow[] = []
      while (!cursors.some(each => each.isUsedUp)) {
        const first = firstOf(cursors, reverse)
        if (first === undefined) return yield page
        page.push({
          name: first.name,
          key: first.key,
          values: cursors.map(each => each.take(first.name))
        })
      }
      yield page
    }
  } finally {
    await Promise.all(sources.map(source => source.return()))
  }
}

function firstOf(cursors: readonly Cursor[], reverse: boolean): NamedRow | undefined {
  let first: NamedRow | undefined
  const precedes = (a: NamedRow, b: NamedRow): boolean =>
    reverse ? a.name >= b.name : a.name < b.name
  for (const { head } of cursors)
    if (head !== undefined && (first === undefined || precedes(head, first))) first = head
  return first
}

class Cursor {
  readonly #source: RowSource
  /** `undefined` at the end of the source. */
  #page: readonly NamedRow[] | undefined = []
  #at = 0

  constructor(source: RowSource) {
    this.#source = source
  }

  get head(): NamedRow | undefined {
    return this.#page?.[this.#at]
  }

  get isUsedUp(): boolean {
    return this.#at === this.#page?.length
  }

  async read(): Promise<void> {
    this.#page = (await this.#source.next()).value ?? undefined
    this.#at = 0
  }

  /** The value of the next row, if it has this name. */
  take(name: string): Uint8Array | undefined {
    return this.head?.name === name ? this.#page?.[this.#at++]?.value : undefined
  }
}
