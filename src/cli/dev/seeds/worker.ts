/** A thread of `dynamesh simulate`. It runs rings. */
import { simulate } from '../../../simulation/simulate.ts'
import { serveJobs } from './jobs.ts'

serveJobs(simulate)
