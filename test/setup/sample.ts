/** `npm test` runs a part of each random sample. `npm run test:long` runs all of it. */
export const isLong: boolean = process.env['npm_lifecycle_event'] === 'test:long'

/** How many of `count` cases this run tries. */
export function sample(count: number): number {
  return isLong ? count : Math.ceil(count / 4)
}

/** The cases that this run tries: the first ones. */
export function sampleOf<Case>(cases: readonly Case[]): readonly Case[] {
  return cases.slice(0, sample(cases.length))
}
