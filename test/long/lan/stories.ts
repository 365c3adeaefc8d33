/** `run.ts` starts this file in new namespaces. */
import assert from 'node:assert/strict'
import { answersStory } from './answers.ts'
import { copiesStory } from './copies.ts'
import { appStory, pageStory } from './pages.ts'
import { linkLocalStory, peersStory, ticketsStory } from './peers.ts'
import { createLan, endPrograms } from './site.ts'

const stories = new Map([
  ['peers', peersStory],
  ['tickets', ticketsStory],
  ['link-local', linkLocalStory],
  ['copies', copiesStory],
  ['answers', answersStory],
  ['page', pageStory],
  ['app', appStory]
])

createLan()
for (const name of process.argv.length > 2 ? process.argv.slice(2) : stories.keys()) {
  const story = stories.get(name) ?? assert.fail(`There is no story "${name}".`)
  await story().catch(async (error: unknown) => {
    console.log(await endPrograms())
    throw error
  })
  assert.doesNotMatch(await endPrograms(), /MaxListenersExceededWarning/)
}
// Whatever still runs ends with this process, which is the first of its namespace.
process.exit(0)
