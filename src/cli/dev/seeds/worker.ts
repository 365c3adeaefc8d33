/** A worker thread of `dynamesh simulate`. It simulates one ring for each seed that it is given. */
import { simulate } from '../../../simulation/simulate.ts'
import { serveJobs } from './jobs.ts'

serveJobs(simulate)
