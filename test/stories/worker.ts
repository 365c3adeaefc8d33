/** A thread of `npm run simulate`. It runs rings and stories. */
import { serveJobs } from '../../src/cli/dev/seeds/jobs.ts'
import { simulateStory } from './simulate.ts'

serveJobs(simulateStory)
