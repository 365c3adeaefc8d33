/** The app of the guide "Groups", with the additions of the guides that follow it. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { followCode, stepsOf } from '../followed-page.ts'

/** What a guide tells its reader to render in `Trip`. */
export interface Addition {
  readonly imports: string
  readonly markup: string
  /** The text of `trips.jsx` before which the markup goes. */
  readonly before: string
}

/** Writes the files of all three guides into `root`, with `index.html` as its page. */
export function saveTripPlanner(root: string, relayUrl: string, addition?: Addition): void {
  const steps = ['groups', 'people', 'photos']
    .flatMap(guide => stepsOf(`docs/guides/${guide}.md`))
    .filter(({ file }) => file !== '')
  for (const { language, file, text } of steps) {
    if (language === 'diff') continue
    let code = text.replace('http://localhost:4310', relayUrl)
    if (file === 'trips.jsx' && addition !== undefined) {
      const { imports, markup, before } = addition
      assert.ok(code.includes(before), `trips.jsx has ${before}`)
      code = `${imports}\n${code.replace(before, markup + before)}`
    }
    writeFileSync(join(root, file === 'trips.html' ? 'index.html' : file), code)
  }
}

/** Makes the changes that `photos.md` shows under these headings. */
export function followPhotosGuide(root: string, ...headings: readonly string[]): void {
  const diffs = stepsOf('docs/guides/photos.md').filter(
    ({ language, heading }) => language === 'diff' && headings.includes(heading)
  )
  assert.deepEqual([...new Set(diffs.map(({ heading }) => heading))], headings)
  followCode(root, diffs)
}
