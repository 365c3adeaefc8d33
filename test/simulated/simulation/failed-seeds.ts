/** Every seed that ever failed, with the bug that it found, oldest first. */
import type { StoryOptions } from '../../stories/story-options.ts'

export const failedSeeds: readonly (StoryOptions & { readonly found: string })[] = [
  {
    seed: 40,
    operations: 300,
    found: 'a retried write was replicated without what it had superseded'
  },
  { seed: 5, found: 'a hint stored for a target that was back already was never delivered' },
  {
    seed: 9,
    found:
      'a write was replicated before it was durable at its coordinator, and its dot minted again after a crash'
  },
  {
    seed: 13,
    found: 'the result of a put reported W by another ring than the coordinator had used'
  },
  { seed: 17, found: 'a hint whose deletion failed was forgotten in memory and stayed on disk' },
  { seed: 38, found: 'a leaving peer with a full disk never left' },
  { seed: 50, found: 'a peer left before any member had heard of it' },
  { seed: 55, found: 'a copy whose deletion failed stayed at a peer that is no owner' },
  { seed: 85, found: 'the checker treated a write that survived a crash as never stored' },
  { seed: 339, found: 'the last member of a ring left with its data while others were only away' },
  { seed: 10901, found: 'a hint whose write had failed kept a copy at a peer that is no owner' },
  { seed: 32128, found: 'a peer that crashed while joining restarted as up, and knew no members' },
  {
    seed: 41279,
    operations: 200,
    found:
      'a duplicate of a forwarded put was coordinated after its sender had been told that the put failed'
  },
  { seed: 356, found: 'a transfer was not resumed after a crash' },
  {
    seed: 44455,
    operations: 200,
    found: 'a leaving peer did not hand off a write that was not durable yet'
  },
  {
    seed: 51517,
    operations: 200,
    found: 'after a pause, the simulator delivered a connect and a disconnect in the wrong order'
  },
  {
    seed: 62177,
    operations: 200,
    found: 'a fallback coordinator dropped its copy before every owner had one'
  },
  {
    seed: 385,
    found:
      'a write dropped both dots of a request that was coordinated twice, and its replicas dropped only one'
  },
  {
    seed: 419,
    operations: 300,
    found: 'the simulator stopped a peer that had crashed in the step before'
  },
  {
    seed: 1275,
    operations: 200,
    found:
      'an exchange counted a write under way as a difference to repair before the other side had said so'
  },
  {
    seed: 2293,
    operations: 200,
    found: 'the simulator removed a tab that the only other member, now alone, could not evict'
  },
  {
    seed: 5183,
    operations: 165,
    only: ['lost', 'repeated', 2, 3, 4, 5, 7, 9, 10, 11],
    found: 'a member with a full disk confirmed a departure, and forgot it in a crash'
  },
  {
    seed: 1290,
    operations: 300,
    found: 'a write that became durable after its caller gave up was neither replicated nor hinted'
  },
  {
    seed: 50370,
    operations: 300,
    found: 'the read repair check missed the second reply to a retried fetch'
  },
  {
    seed: 3380,
    operations: 300,
    found: 'a leaving peer left with the only copies when its heirs were evicted'
  },
  {
    seed: 8301,
    operations: 300,
    found:
      'the simulator reconnected peers that another fault still cut off, and two of them stayed in contact'
  },
  {
    seed: 31387,
    operations: 300,
    found:
      'a peer that began to leave during a long absence doubted its copies for ever, and never left'
  },
  {
    seed: 16073,
    operations: 300,
    found:
      'a returning peer treated the ring as settled, although it had been different while the peer doubted its copies'
  },
  {
    seed: 13263,
    operations: 300,
    found:
      'a peer that crashed while it doubted its copies accepted vouchers that had joined only meanwhile'
  },
  {
    seed: 261,
    operations: 300,
    found:
      'a non-owner kept a copy whose hint was delivered while it doubted its copies, because the ring was unchanged'
  },
  {
    seed: 758,
    operations: 300,
    found:
      'a returning peer told a joining peer that the transfer was done, while it still held copies that others own'
  },
  {
    seed: 60921,
    operations: 300,
    found:
      'a peer that doubted its copies readdressed a hint to itself, and then discarded the only copy'
  },
  {
    seed: 812628,
    operations: 300,
    found: 'a peer that doubted its copies kept unowned copies whose hints were delivered meanwhile'
  },
  { seed: 37314, operations: 300, found: 'a leaving peer handed off nothing after a long absence' },
  {
    seed: 2662,
    operations: 300,
    found: 'a duplicate of an older reply replaced the reply that counted, and hid a stale replica'
  },
  {
    seed: 1899,
    operations: 300,
    found: 'the check for requests written twice mistook a disk rollback for a write'
  },
  {
    seed: 300522,
    operations: 300,
    found: 'a transient client waited for ever after the first message of the only member was lost'
  },
  {
    seed: 713292,
    operations: 300,
    found:
      'the simulator let a peer leave unheard, and the last peer waited for it for ever to finish joining'
  },
  {
    seed: 431014,
    operations: 300,
    found: 'the simulator let the only peer be absent again and again, and its clients waited'
  },
  {
    seed: 431851,
    operations: 300,
    found:
      'the simulator let a peer leave that believed it was the last, and still expected its copies'
  },
  {
    seed: 880177,
    operations: 300,
    found: 'the simulator left a peer with a damaged disk as the only member'
  },
  {
    seed: 2308,
    operations: 300,
    found:
      'the simulator let a peer without copies leave unheard by the only other, which kept hints for it'
  },
  {
    seed: 7227,
    operations: 200,
    found:
      'the simulator waited for connections to a transient client, which only the client maintains'
  },
  {
    seed: 8125,
    operations: 200,
    found: 'a member whose neighbours all stored nothing never finished joining'
  },
  {
    seed: 104828,
    operations: 200,
    found:
      'a silent neighbour that became distant stayed suspect for ever, and its hints were never delivered'
  },
  {
    seed: 102512,
    operations: 200,
    found:
      'after a failed dial, an owner stayed suspect until the next rare probe, although it had published a new record'
  },
  {
    seed: 7248,
    operations: 200,
    found:
      'the check of calm runs ignored that the restart of a distant peer is noticed only when the old connection fails'
  },
  {
    seed: 250084,
    operations: 300,
    found:
      'a peer that lost its disk and left was still up in older views, and no simulated operator evicted it'
  },
  ...[512066, 512083, 512157, 512199, 512273].map(seed => ({
    seed,
    operations: 300,
    found:
      'joins and leaves deadlocked after an operator evicted all others at a leaving peer that was cut off'
  })),
  {
    seed: 1053,
    operations: 200,
    faults: ['partition-one', 'throttled-timers', 'join', 'long-absence', 'leave-deserted'],
    found:
      'a peer that had evicted all others doubted its copies when they returned, and discarded writes that only it held'
  },
  {
    seed: 1225,
    operations: 200,
    faults: [
      'clog',
      'crash-mid-step',
      'slow-disk',
      'clock-drift',
      'long-absence',
      'leave-deserted',
      'leave-deserted',
      'leave-deserted'
    ],
    found:
      'a peer that had evicted all others doubted its copies when they returned, and discarded writes that only it held'
  },
  {
    seed: 1043,
    operations: 200,
    faults: [
      'flapping',
      'reset',
      'crash-mid-step',
      'crash-loop',
      'clock-jump',
      'join',
      'leave',
      'absence',
      'leave-deserted',
      'leave-deserted',
      'leave-deserted'
    ],
    found:
      'a peer refuted its eviction, crashed before that was durable, and published another record under the same version'
  },
  {
    seed: 1646,
    operations: 200,
    faults: [
      'clog',
      'throttled-timers',
      'long-absence',
      'leave-deserted',
      'leave-deserted',
      'leave-deserted'
    ],
    found: 'the simulator deserted a leaving peer whose own ring had no remaining member'
  },
  {
    seed: 1137,
    operations: 200,
    faults: [
      'partition-one',
      'reset',
      'clog',
      'disk-error-once',
      'leave-deserted',
      'leave-deserted',
      'leave-deserted'
    ],
    found:
      'a client with the losing one of two evictions never got the winner, because no member begins a view exchange with it'
  },
  {
    seed: 763,
    operations: 300,
    found: 'a read missed an acknowledged write while the owners changed'
  },
  {
    seed: 3484,
    operations: 300,
    found: 'a read missed an acknowledged write while the owners changed'
  },
  {
    seed: 900065,
    operations: 300,
    found: 'a read missed an acknowledged write while the owners changed'
  },
  {
    seed: 902261,
    operations: 300,
    found: 'a read missed an acknowledged write while the owners changed'
  },
  {
    seed: 902066,
    operations: 300,
    found:
      'a peer that joined compared views with itself, found them equal, and took itself for the only member'
  },
  {
    seed: 900595,
    operations: 300,
    found:
      'a joining peer displaced another new owner, and did not query it for the writes that it had acknowledged'
  },
  {
    seed: 902718,
    operations: 300,
    found: 'a pending owner acknowledged a write before the owners that it displaced knew of it'
  },
  {
    seed: 903907,
    operations: 300,
    found: 'a pending owner acknowledged a write before the owners that it displaced knew of it'
  },
  {
    seed: 907905,
    operations: 300,
    found: 'a peer that joined and had met only a client took itself for the only member'
  },
  {
    seed: 7100939,
    operations: 257,
    only: [16, 23, 27, 32, 36],
    found: 'an owner learnt of a gap, never queried its source, and so never let that source leave'
  },
  {
    seed: 7110019,
    operations: 300,
    found: 'two peers left at once, and the only owner of a key did not query the earlier owner'
  },
  {
    seed: 7100197,
    operations: 300,
    found: 'a peer that joined and had met only a client took itself for the only member'
  },
  {
    seed: 44455,
    operations: 4,
    only: [1, 2, 3, 4],
    found:
      'an owner let a peer leave before it had the transfer-done of that peer, and then waited for it'
  },
  {
    seed: 1654,
    operations: 200,
    faults: [
      'one-way',
      'reset',
      'crash',
      'crash-mid-step',
      'crash-loop',
      'pause',
      'disk-error-lasting',
      'throttled-timers',
      'leave',
      'absence',
      'long-absence',
      'mixed-configuration',
      'leave-deserted',
      'leave-deserted',
      'leave-deserted'
    ],
    found:
      'a peer that had been the whole cluster had a long absence before handing off its writes, and discarded them'
  },
  {
    seed: 5200353,
    operations: 300,
    found: 'a peer that had left mistook a view exchange for the confirmation of its departure'
  },
  {
    seed: 5200440,
    operations: 300,
    found:
      'the simulator let a peer dial only members that had left, after it and the others had evicted each other'
  },
  {
    seed: 5201059,
    operations: 300,
    found:
      'the simulator let a peer leave whose view had no remaining member, and still expected its copies'
  },
  {
    seed: 8800059,
    operations: 300,
    found:
      'two peers joined together, and when one finished, the other forgot that it lacked the copies of a third'
  },
  {
    seed: 8800059,
    operations: 142,
    only: [1, 5, 6],
    found:
      'two peers joined together, and when one finished, the other forgot that it lacked the copies of a third'
  },
  {
    seed: 8802974,
    operations: 300,
    found:
      'the checker allowed a copy kept after a long absence to bring back values, but not the older deletes in it'
  },
  {
    seed: 8802974,
    operations: 300,
    only: [
      'lost',
      'repeated',
      1,
      3,
      4,
      6,
      7,
      8,
      9,
      10,
      12,
      13,
      14,
      16,
      17,
      18,
      20,
      21,
      26,
      28,
      29,
      32,
      42,
      45,
      50,
      69
    ],
    found:
      'the checker allowed a copy kept after a long absence to bring back values, but not the older deletes in it'
  },
  {
    seed: 8800215,
    operations: 300,
    found:
      'a peer that was suspended during a read repaired a former owner that had left the ring meanwhile'
  },
  {
    seed: 361,
    operations: 300,
    found:
      'an owner wrote a retry again, because after many later writes the record no longer named the request'
  },
  {
    seed: 603,
    operations: 300,
    found: 'the checker counted the acknowledgement of a retry for the first attempt'
  },
  {
    seed: 305,
    operations: 300,
    found:
      'a peer looped for ever when a put reached its deadline while its coordinator still had time to answer'
  },
  {
    seed: 2036,
    operations: 300,
    found:
      'the checker assumed that a peer still knew what it had known before its storage was lost'
  },
  {
    seed: 67,
    operations: 300,
    found:
      'a get kept fetching the values of a large record from a peer that had handed off its copy'
  },
  {
    seed: 163,
    operations: 300,
    found:
      'a write ranked as old in the context returned to its caller, and was truncated before the next write superseded it'
  },
  {
    seed: 150,
    operations: 300,
    found:
      'a peer whose disk came back with a damaged key pair retried reading it for ever, although it had it in memory'
  },
  {
    seed: 77,
    operations: 300,
    found:
      'a simulated disk refused writes while it was detached, and applied them at the next crash'
  },
  {
    seed: 1003,
    operations: 300,
    found:
      'a comparison went on after a member had joined and left, and treated the moved copies as lost'
  },
  {
    seed: 446,
    operations: 300,
    found:
      'the tombstone row of an undated delete was written after a write had superseded the delete, and stayed'
  },
  {
    seed: 519,
    operations: 300,
    found:
      'the checker aged the deletes of new peers that had met only each other by the time of the older cluster'
  },
  ...[384, 486].map(seed => ({
    seed,
    operations: 300,
    found: 'a list showed part of an item when the read of its large values found no quorum'
  })),
  ...[516, 579].map(seed => ({
    seed,
    operations: 300,
    found: 'over slow links, the checker gave the final reads of a list less time than other reads'
  })),
  {
    seed: 2781,
    operations: 300,
    found:
      'a leaving peer, back from a long absence, accepted a voucher that had received none of its copies'
  },
  {
    seed: 575,
    operations: 300,
    found:
      'copies stayed at a peer that had briefly been their owner while it asked others to confirm them'
  },
  {
    seed: 3033,
    operations: 300,
    found:
      'the checker did not know that an owner in the serving ring may say that a key is not there'
  },
  {
    seed: 2204,
    operations: 300,
    found: 'a strict get gave up after a second on an owner that was still being filled'
  },
  {
    seed: 3000377,
    operations: 300,
    found: 'the checker did not wait for a repair whose value came over a slow link'
  },
  {
    seed: 4000376,
    operations: 300,
    found: "the checker expected a repair with the reader's own later write"
  },
  {
    seed: 36,
    operations: 300,
    found:
      'a read was empty: the owner that had named the latest value lost it, and had superseded all others'
  },
  {
    seed: 108,
    operations: 300,
    found: 'the first owner reaped a tombstone after a new owner had joined, which it had not asked'
  },
  {
    seed: 101186,
    operations: 300,
    devices: true,
    found: 'a superseded write left the view although its successor could not be read'
  },
  {
    seed: 201205,
    operations: 300,
    devices: true,
    found: 'an edit on top of a repeated update replaced its first attempt, which had more'
  },
  {
    seed: 219571,
    operations: 300,
    devices: true,
    found: 'the checker overlooked the failed repetition of a call that was accepted'
  },
  {
    seed: 223701,
    operations: 300,
    devices: true,
    found: 'the checker expected a lost write back from a device whose user had discarded it'
  },
  {
    seed: 4000347,
    operations: 300,
    found: 'a retry that was read back hid a value, and did not show the write that had replaced it'
  },
  {
    seed: 4000212,
    operations: 300,
    found: 'a retry that could not be read back stood beside the values that it had replaced'
  },
  {
    seed: 4000293,
    operations: 300,
    found: 'a context of two siblings named their old common writes in place of a recent one'
  },
  {
    seed: 4101261,
    operations: 300,
    found: 'a device took writes into its outbox while it was leaving, and left with them'
  },
  {
    seed: 4101502,
    operations: 300,
    found: 'the simulated operator gave no new address to a peer whose last known member had left'
  },
  {
    seed: 4200163,
    operations: 300,
    found: 'two new servers met each other first, and were up without the copies of the old one'
  },
  {
    seed: 4300005,
    operations: 300,
    found: 'a write showed again once the context of its key had forgotten its writer'
  },
  {
    seed: 4300168,
    operations: 300,
    found: 'the check took the W of a later attempt for the one that a caller was told'
  },
  {
    seed: 4300219,
    operations: 300,
    found: 'the check took the second dot of a deleted write for one that must be stored'
  },
  {
    seed: 4300259,
    operations: 300,
    found: 'the simulated operator left a lone peer waiting for a member that had left'
  },
  {
    seed: 4301286,
    operations: 300,
    found: 'the check asked for a quorum over a link with a queue of a minute'
  },
  {
    seed: 4400456,
    operations: 300,
    found: 'the check expected a repair from a run that had ended'
  },
  {
    seed: 4400514,
    operations: 300,
    found: 'the damaged cursor of a list stayed on the disk until the next start'
  },
  {
    seed: 4400654,
    operations: 300,
    found: 'the check judged a retry by a copy that its coordinator had replaced in memory'
  },
  {
    seed: 4400954,
    operations: 300,
    found: 'a part of a large record took a write that has only a name for an event'
  },
  {
    seed: 4500159,
    operations: 300,
    found: 'the check missed that a copy was given away and begun anew in one commit'
  },
  {
    seed: 4500582,
    operations: 300,
    found: "the check took a tab that repeated a server's write for its coordinator"
  },
  {
    seed: 11,
    operations: 300,
    tabs: true,
    found: 'a resent delete hid the edits that had followed it'
  },
  {
    seed: 779,
    operations: 300,
    tabs: true,
    found: 'a resent update was shown long after its delete'
  },
  {
    seed: 4600176,
    operations: 300,
    tabs: true,
    found: 'a put was written again after the next leader had sent its draft'
  },
  {
    seed: 4600682,
    operations: 300,
    tabs: true,
    found: 'a resent delete of nothing deleted the put that had followed it'
  },
  {
    seed: 4600847,
    operations: 300,
    tabs: true,
    found: "a pending edit hid another tab's edit from a watch that began anew"
  },
  {
    seed: 4600974,
    operations: 300,
    tabs: true,
    found: 'a resent put was shown on top of the delete that had followed it'
  },
  {
    seed: 4601122,
    operations: 300,
    tabs: true,
    found: 'a leading tab that stopped dropped the draft of its put'
  },
  {
    seed: 4900355,
    operations: 300,
    tabs: true,
    found: 'a resent update was shown on top of its delivered delete while no server answered'
  },
  {
    seed: 4900787,
    operations: 300,
    tabs: true,
    found: 'the draft of a resent delete deleted the edit that had followed it'
  },
  {
    seed: 4900124,
    operations: 300,
    tabs: true,
    found: 'a woken tab handed over the write of an update that had been refused'
  },
  {
    seed: 5040387,
    operations: 300,
    tabs: true,
    found: 'a put that was written as shown was repeated under the id of its late draft'
  },
  {
    seed: 5030574,
    operations: 300,
    devices: true,
    found: 'a browser called its own stale replica whole or current'
  },
  {
    seed: 5030783,
    operations: 300,
    devices: true,
    found: 'a browser called its own stale replica whole or current'
  },
  {
    seed: 5000584,
    operations: 300,
    tabs: true,
    found: 'a browser called its own stale replica whole or current'
  },
  {
    seed: 5040452,
    operations: 300,
    tabs: true,
    found: 'a browser called its own stale replica whole or current'
  },
  {
    seed: 4901654,
    operations: 300,
    tabs: true,
    found: 'a browser called its own stale replica whole or current'
  },
  {
    seed: 5040686,
    operations: 300,
    tabs: true,
    found: 'the check forgot that a new screen begins with what the last leader has sent'
  },
  {
    seed: 5040779,
    operations: 300,
    tabs: true,
    found: 'the check forgot that a new screen begins with what the last leader has sent'
  },
  {
    seed: 4901930,
    operations: 300,
    tabs: true,
    found: 'the check forgot that an edit may carry those of another tab'
  },
  {
    seed: 4900864,
    operations: 300,
    tabs: true,
    found: 'a replaced leader woke, and its successor was cut off'
  },
  {
    seed: 5010956,
    operations: 300,
    tabs: true,
    found: 'a replaced leader woke, and its successor was cut off'
  },
  {
    seed: 5040179,
    operations: 300,
    tabs: true,
    found: 'an edit that was stored after its time counted as a new value'
  },
  {
    seed: 6100106,
    operations: 300,
    tabs: true,
    found: 'a list stayed whole while its reader caught up on a lost page'
  },
  {
    seed: 6200125,
    operations: 300,
    devices: true,
    found: 'a list that a failing disk could not load lacked an unsent write'
  },
  { seed: 6300061, found: 'a check expected kept copies of a peer whose disk had gone' },
  { seed: 6300088, found: 'a peer handed a deleted key over, and was then cut off' },
  {
    seed: 17,
    operations: 300,
    tabs: true,
    found: 'a simulated tab that hung gave a sign of life'
  },
  {
    seed: 6400155,
    found: 'a peer that had left acknowledged a write in the commit that dropped it'
  },
  {
    seed: 6100287,
    operations: 300,
    tabs: true,
    found: 'a new leader kept saying what the last one had told it'
  },
  {
    seed: 7200266,
    operations: 300,
    devices: true,
    found: 'the row of an edit waited while a backlog was sent'
  },
  {
    seed: 7200652,
    operations: 300,
    devices: true,
    found: 'a check expected a spare copy of a write that a lost device had replaced'
  },
  {
    seed: 7200977,
    operations: 300,
    devices: true,
    found: 'a device read a list from a browser that had been restored'
  },
  {
    seed: 7200618,
    operations: 300,
    tabs: true,
    found: 'a check overlooked a leader that waited for its stop'
  },
  {
    seed: 7200636,
    operations: 300,
    tabs: true,
    found: 'a member was cut off as it repeated a deleted write'
  },
  {
    seed: 7200889,
    operations: 300,
    tabs: true,
    found: 'an update of a page that was being left hid a newer value'
  },
  {
    seed: 7300061,
    operations: 300,
    tabs: true,
    found: 'a check expected an edit that a full server had turned down while its tab hung'
  },
  {
    seed: 7300199,
    operations: 300,
    tabs: true,
    found: 'a reader stayed with a browser when the server was back'
  },
  {
    seed: 7300280,
    operations: 300,
    tabs: true,
    found: 'a check expected an edit that had failed while its tab was frozen'
  },
  {
    seed: 7300283,
    operations: 300,
    devices: true,
    found: 'a check ended before a slow link had carried its backlog'
  },
  {
    seed: 7300497,
    operations: 300,
    devices: true,
    found: 'after a long absence, an owner that lagged took a new entry off the screen'
  },
  {
    seed: 7300872,
    operations: 300,
    tabs: true,
    found: 'a repeated update failed, and took another edit off the screen'
  },
  {
    seed: 7300551,
    operations: 300,
    found: 'a peer left before it had delivered a copy whose index row was damaged'
  },
  {
    seed: 7400293,
    operations: 300,
    tabs: true,
    found: 'the simulator did not tell a displaced leading tab that it had lost its connections'
  },
  {
    seed: 7400501,
    operations: 300,
    tabs: true,
    found: 'an earlier delete hid an entry again, when the edit behind it had succeeded'
  },
  {
    seed: 7500758,
    operations: 300,
    tabs: true,
    found: 'a page that was being left edited an offered value that had expired since'
  },
  {
    seed: 7500936,
    operations: 300,
    tabs: true,
    found: 'after a lost disk, the owners of a list waited for a lost browser'
  },
  {
    seed: 7500937,
    operations: 300,
    tabs: true,
    found: 'an edit that named an expiry cut short the concurrent value that it was merged with'
  },
  {
    seed: 7600011,
    operations: 300,
    found: 'the simulator let all members leave, because one that was asked to was still up'
  },
  {
    seed: 7600189,
    operations: 300,
    found: 'a check did not see that a peer had evicted all others, because one had left'
  },
  {
    seed: 7600507,
    operations: 300,
    found: "a server's own write left its watch, when a pause had outlasted the page that names it"
  },
  {
    seed: 7600877,
    operations: 300,
    found: 'a check expected a repair with a write of the reader that was still under way'
  },
  {
    seed: 7600897,
    operations: 300,
    found: 'a check judged a reaping by a ring that came after it'
  },
  {
    seed: 7800920,
    operations: 300,
    tabs: true,
    found: 'a put that the leader had finished for a hanging tab hid a concurrent value there'
  },
  {
    seed: 7800891,
    operations: 300,
    tabs: true,
    found: 'checker: a replaced leader confirmed an edit, whose repetition was then refused'
  },
  {
    seed: 7900223,
    operations: 300,
    found: 'checker: a server behind an overloaded link counted as there'
  },
  {
    seed: 7900278,
    operations: 300,
    found: 'excused: a wrong clock dated an item, and an owner had missed it'
  },
  {
    seed: 7900416,
    operations: 300,
    found: 'checker: the quiet time began while a slow link still carried replies'
  },
  {
    seed: 7900452,
    operations: 300,
    found: 'checker: a peer that had just connected was ahead in cluster time'
  },
  {
    seed: 8000002,
    operations: 300,
    tabs: true,
    found: 'excused: a put before its entry had loaded, in which the tab froze'
  },
  {
    seed: 8000663,
    operations: 300,
    tabs: true,
    found: 'excused: the disk filled while the leading tab hung'
  },
  {
    seed: 8100526,
    operations: 300,
    found: 'a damaged row with the lead of the clock was never mended'
  },
  {
    seed: 8100539,
    operations: 300,
    found: 'two connected peers that took each other for evicted never compared views'
  },
  {
    seed: 8100885,
    operations: 300,
    found: "a retry was dated by its peer's wrong clock, although the first attempt had the time"
  },
  {
    seed: 8300388,
    operations: 300,
    tabs: true,
    found: 'a check expected a new page to show the open put of the page that was still stopping'
  },
  {
    seed: 8400398,
    operations: 300,
    tabs: true,
    found: 'a browser that joined made a quorum with one stale browser, and called a list whole'
  },
  {
    seed: 8400773,
    operations: 300,
    devices: true,
    found: 'a check wanted a lost write back although its user had discarded the spare copy'
  },
  {
    seed: 8500673,
    operations: 300,
    tabs: true,
    found: 'a check forgot that the tabs make a woken leader dial again'
  },
  {
    seed: 8500674,
    operations: 300,
    tabs: true,
    found: 'excused: a put whose tab hung until it was overdue'
  },
  {
    seed: 8500262,
    operations: 300,
    devices: true,
    found:
      'a server with a new disk told a client that a key was absent, before it had met the others'
  },
  {
    seed: 8500716,
    operations: 300,
    devices: true,
    found:
      'an offline delete was dropped when its entry became overdue, and another user had renewed it'
  },
  {
    seed: 8700969,
    operations: 300,
    tabs: true,
    found:
      'the simulated network kept a new run waiting for the pause after a refusal of the last one'
  },
  {
    seed: 8800168,
    operations: 300,
    tabs: true,
    found:
      'an entry replaced another while its own row was being written, so the old row stayed, and showed a deleted entry after a reload'
  },
  {
    seed: 8900375,
    operations: 300,
    tabs: true,
    found:
      'a check did not know that a woken leader shows older edits together with the one that came while it hung'
  },
  {
    seed: 8900593,
    operations: 300,
    found: "excused: the watcher's clock had jumped, and its own replica had missed an item"
  },
  {
    seed: 9000484,
    operations: 300,
    tabs: true,
    found:
      'excused: a browser had missed a write, and the replies of both servers to its reader were lost'
  },
  {
    seed: 9100391,
    operations: 300,
    devices: true,
    found: 'a list that was opened after a put lacked it while the owners were slow'
  },
  {
    seed: 9100410,
    operations: 300,
    devices: true,
    found: 'excused: a write had reached a screen and no server, and its writer was cut off'
  },
  {
    seed: 9100679,
    operations: 300,
    found: 'a peer that woke forwarded its backlog of gossip, which counted as a replay'
  },
  {
    seed: 8300041,
    operations: 300,
    found: 'a browser took its own reply and that of a fallback for a quorum, and then refused it'
  },
  {
    seed: 9140098,
    operations: 300,
    tabs: true,
    found: 'a check forgot that an edit fails with the given-up call whose result it contains'
  },
  {
    seed: 7240045,
    operations: 300,
    visits: true,
    found: 'a cached absence hid an entry from the list of a full replica'
  },
  {
    seed: 11130128,
    operations: 300,
    found: 'a check counted an owner that returned while the only owner was dropping a tombstone'
  },
  {
    seed: 11130078,
    operations: 100,
    found: 'a check counted the owners of an earlier tombstone, which had left since'
  },
  {
    seed: 11140085,
    operations: 300,
    tabs: true,
    found: 'a leading tab sent the draft of an early update, and its tab then repeated the update'
  }
]
