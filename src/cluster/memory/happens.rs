//! The verbs: what happens to a member, and what it remembers of that.

use super::{Announced, CleanStop, Companion, DataPrint, Joining, Memory, Remembered, Settled};
use crate::cluster::lineage::{Incarnation, Lineage};
use crate::cluster::observation::ProcessMark;
use crate::cluster::together::Together;
use crate::galera::gvwstate::SavedView;
use crate::galera::position::Position;
use crate::galera::uuid::Uuid;

impl Memory {
    /// It cannot be read.
    pub fn torn(why: String) -> Memory {
        Memory(Remembered { damaged: Some(why), ..Remembered::default() })
    }

    /// The very first cluster is to begin here.
    pub fn found(&mut self) {
        self.0.founding = true;
    }

    /// A process was started, in a component that it is to make by itself, or to join.
    pub fn starts(&mut self, begins: bool) {
        // Galera marks a restored view like one that somebody made primary by hand; this one is ours.
        self.0.begun = begins;
        self.0.started = None;
        self.0.joining.iter_mut().for_each(|joining| joining.incremental = false);
        // With another process it is promoted by none of these orders any more: a view that is restored has the same
        // members.
        self.0.announced.iter_mut().for_each(|known| (known.known_as, known.together) = (None, None));
    }

    /// A process was started that is to be primary together with the member whose beginning was announced. That it is,
    /// the view tells which comes of it.
    pub fn enters(&mut self, beginning: &Announced) {
        self.starts(false);
        // By that order once: should it lead nowhere, this member joins what the others made of it.
        let together = beginning.together.clone().map(|together| Together { order: Uuid::NIL, ..together });
        self.hear(Announced { together, ..beginning.clone() });
        if let Some(joining) = &mut self.0.joining {
            joining.incarnation = Some(beginning.id);
        }
    }

    /// The process that was started.
    pub fn runs(&mut self, process: ProcessMark) {
        self.0.started = Some(process);
    }

    /// A new incarnation is to begin here, as soon as this member is primary, and to go on from this past. What it was
    /// before that is over then.
    /// `as_it_is`: its data may be torn, and a person was told so.
    pub fn intend(&mut self, incarnation: Incarnation, past: Lineage, as_it_is: bool) {
        (self.0.beginning, self.0.lineage) = (Some(incarnation), past);
        (self.0.begun, self.0.as_it_is) = (false, as_it_is);
    }

    /// It is asked of Galera to make this member's component primary.
    pub fn promotes(&mut self) {
        self.0.begun = true;
    }

    /// The data of a join that broke off was found to be what it was, and looking at it has touched it.
    pub fn reprint(&mut self, print: DataPrint) {
        if let Some(joining) = &mut self.0.joining {
            joining.print = Some(print);
        }
    }

    /// Another member is about to begin, alone at first: should it be lost before anybody joins it, this is all that
    /// tells.
    pub fn hear(&mut self, beginning: Announced) {
        // Whoever is ordered anew has not begun by the order before, or remembers it: one for each member is enough,
        // however often a recovery is tried.
        self.0.announced.retain(|known| known.by != beginning.by);
        self.0.announced.push(beginning);
    }

    /// Nothing came of the view that it was offered.
    pub fn entered_nothing(&mut self) {
        self.desist();
        self.loses_seat();
    }

    /// Galera's file may still have its name in a view that it was offered: what somebody begins by hand under that
    /// name is not what was announced.
    pub fn loses_seat(&mut self) {
        self.0.announced.iter_mut().filter(|known| known.is_entered()).for_each(|known| known.together = None);
    }

    /// The order to begin is over, and this member was never primary by it: there is no such incarnation.
    pub fn desist(&mut self) {
        (self.0.beginning, self.0.begun) = (None, false);
    }

    /// Somebody began a component with this member by hand, and the process that it did so with ended before that was
    /// written down.
    pub fn record(&mut self, incarnation: Incarnation, process: Option<i32>, saved: Option<&SavedView>) {
        self.0.incarnation = Some(incarnation.id);
        // What it has more than before a join that broke off did not come by that. The doubts about its files stay.
        self.0.joining.iter_mut().for_each(|joining| joining.incarnation = Some(incarnation.id));
        (self.0.accounted, self.0.strange) = (process, None);
        if let Some(view) = saved {
            (self.0.explained, self.0.explained_as) = (Some(view.id()), Some(view.my_uuid));
        }
        self.0.lineage = self.0.lineage.with(incarnation);
    }

    /// How this process began its component is known. Where the power takes the next one's lines from the log, it is
    /// the last one there once more, and must not pass for a later one.
    pub fn account_for(&mut self, process: Option<i32>) {
        self.0.accounted = process.or(self.0.accounted);
    }

    /// This member is primary by its own beginning, in a view in which it is known by this UUID.
    pub fn began_in(&mut self, view: Option<&SavedView>, known_as: Option<Uuid>) {
        if self.0.beginning.is_some() {
            (self.0.explained, self.0.explained_as) = (view.map(SavedView::id), known_as);
            self.began();
        }
    }

    /// Its server has ended, and it is known where it stands. It was begun, and may have been primary for a moment that
    /// nobody saw: then there is such an incarnation. An order that was not begun is over, and so is a restore.
    pub fn rested(&mut self, saved: Option<&SavedView>) {
        // It may be a later view than the last one that was seen here.
        if let Some(view) = saved {
            self.was_in(view.clone());
        }
        if self.begun {
            self.began();
        }
        self.desist();
    }

    /// This member is primary by its own beginning, or was for a moment.
    pub fn began(&mut self) {
        let Some(incarnation) = self.0.beginning.take() else { return };
        (self.0.incarnation, self.0.strange) = (Some(incarnation.id), None);
        self.0.lineage = self.0.lineage.with(incarnation);
        // Whatever data that is, it is the cluster's now.
        (self.0.joining, self.0.lies) = (None, None);
        self.0.begun = true;
        // From now on the cluster has what it has.
        if std::mem::take(&mut self.0.as_it_is) {
            self.on_disk();
        }
        self.forgive();
    }

    /// A join of a component with this lineage begins, from here; none where the position is not known. From
    /// now on the data may be replaced, and this says that it was judged.
    pub fn begin_join(
        &mut self,
        from: Option<Position>,
        lineage: &Lineage,
        print: Option<DataPrint>,
        boot: Option<Uuid>,
    ) {
        let memory = &mut self.0;
        memory.strange = None;
        // What an earlier join brought stays part of what was joined then.
        memory.incarnation = from.and_then(|position| memory.incarnation_at(position)).or(memory.incarnation);
        let earlier = memory.joining.take();
        // Where it is known where the data stands, an earlier copy was complete, and what broke off came after it.
        let overwritten = from.is_none() && earlier.as_ref().is_some_and(|joining| joining.overwritten);
        let from = from.or(earlier.and_then(|joining| joining.from));
        let incarnation = lineage.newest().map(|i| i.id);
        memory.joining = Some(Joining { from, incarnation, print, overwritten, incremental: false, boot });
        if !lineage.is_empty() {
            // The join was judged: what this member has is of the past that both lineages have in common.
            let own = memory.incarnation.filter(|id| lineage.has(*id));
            memory.incarnation = own.or_else(|| lineage.common_with(&memory.lineage).last().map(|i| i.id));
            // Whoever has transactions of an incarnation must know how it began, and what is received from
            // now on is of this one.
            memory.lineage = lineage.clone();
        }
        (memory.beginning, memory.lies, memory.sole) = (None, None, false);
    }

    /// A full copy was seen to write into the data directory, in this boot of the VM. Nobody syncs what the scripts of
    /// a copy write, but the storage engine its own files.
    pub fn overwritten(&mut self, boot: Option<Uuid>) {
        if let Some(joining) = &mut self.0.joining {
            joining.overwritten = true;
            self.0.copied = boot.or(Some(Uuid::NIL));
        }
    }

    /// The same where the log tells of a copy, and of the boot in which it wrote.
    pub fn copy_came(&mut self, boot: Option<Uuid>) {
        if boot.is_some() {
            self.overwritten(boot);
        }
    }

    /// Its state comes as an incremental transfer, which the server applies like any other commit.
    pub fn catches_up(&mut self) {
        self.0.joining.iter_mut().for_each(|joining| joining.incremental = true);
    }

    /// Galera found this member to be ahead of the component that it joined, and zeroed what told its position: that is
    /// no transfer that broke off.
    pub fn join_refused(&mut self) {
        self.0.joining = None;
    }

    /// A component that is joined has this member among its own: whatever becomes of the others before it is settled,
    /// it came there by its join.
    pub fn taken_in(&mut self, view: &SavedView) {
        if self.promoted_as_announced(view).is_some() {
            self.was_in(view.clone());
        } else if self.0.joining.is_some() && view.members.len() > 1 && !view.bootstrap {
            self.0.explained_as = Some(view.my_uuid);
        }
    }

    /// All that was copied is on disk; or a person goes on from it, whatever it is.
    pub fn on_disk(&mut self) {
        self.0.copied = None;
    }

    /// The disk failed to take what was copied. The kernel tells that once, and counts it as written from then on.
    pub fn not_on_disk(&mut self) {
        self.0.copied = Some(Uuid::NIL);
    }

    /// The join that was under way brought this member into its component: from now on it takes part.
    pub fn joined(&mut self) {
        if let Some(incarnation) = self.0.joining.take().and_then(|joining| joining.incarnation) {
            self.0.incarnation = Some(incarnation);
        }
    }

    /// This member was in this primary view, and has not left it: Galera removes its file when it does.
    pub fn was_in(&mut self, view: SavedView) {
        if self.promoted_by_hand(&view) || !view.bootstrap && self.promoted_as_announced(&view).is_some() {
            let announced = self.promoted_as_announced(&view).cloned();
            let known = self.began_or_restored(&view) || announced.is_some();
            if let Some(beginning) = announced {
                (self.0.lineage, self.0.incarnation) = (beginning.lineage, Some(beginning.id));
                self.0.explained_as = Some(view.my_uuid);
            }
            match known {
                true => self.0.explained = Some(view.id()),
                false => self.0.strange = Some(view.id()),
            }
        }
        let before = self.last_view.as_ref().map_or(0, |before| before.members.len());
        self.0.lost_stranger |= before > view.members.len().max(self.company.len().saturating_sub(self.away));
        self.0.sole &= view.members.len() == 1;
        self.0.last_view = Some(view);
        self.0.left = false;
    }

    /// All that follows Synced is known: this past of its component is this member's own.
    pub fn settle(&mut self, lineage: Lineage, settled: Settled) {
        self.copy_came(settled.copied);
        let Settled { copied: _, position, view, known_as, process, applied_before, members, expected, lies } = settled;
        let memory = &mut self.0;
        (memory.begun, memory.beginning) = (false, None);
        memory.explained = view.as_ref().map(SavedView::id);
        memory.explained_as = known_as;
        (memory.accounted, memory.strange) = (process, None);
        memory.incarnation = lineage.newest().map(|i| i.id);
        memory.lineage = lineage;
        // Never forward here: what is committed at this moment is not known to be on disk yet.
        if memory.last_position.is_some_and(|last| last.history() != position.history())
            || memory.beyond(position).is_some()
        {
            memory.last_position = None;
        }
        memory.announced.clear();
        memory.lies = lies;
        let alone = members.len() == 1 && view.as_ref().is_none_or(|view| view.members.len() == 1);
        memory.sole = alone && (memory.sole || members.iter().all(|m| expected == [m.id.as_str()]));
        (memory.joining, memory.founding, memory.past_lost, memory.damaged) = (None, false, false, None);
        memory.departed.retain(|name| !members.iter().any(|m| m.name == *name));
        // Whoever is expected no more was left behind by a primary component: it has all that it needs.
        let away = std::mem::take(&mut memory.company).into_iter().filter(|c| expected.contains(&c.id));
        let away: Vec<Companion> = away.filter(|c| members.iter().all(|m| m.id != c.id)).collect();
        memory.away = away.len();
        memory.company = members.into_iter().chain(away).collect();
        if let Some(view) = view {
            // Of another view it says nothing: what came between both may still wait to be applied.
            let applied = applied_before.filter(|applied| applied.view == view.id());
            self.was_in(view);
            if applied.is_some() {
                (self.0.caught_up, self.0.lost_stranger) = (applied, false);
            }
        }
        self.forgive();
    }

    /// Its storage engine had this on disk a moment ago, in a component whose past is known.
    pub fn stood(&mut self, position: Position) {
        self.0.last_position = Some(position);
    }

    /// It leaves a component with quorum, or one of which nothing is known: the others may go on without it.
    pub fn leave(&mut self) {
        self.0.left = true;
    }

    /// Somebody stopped it in order behind its supervisor's back: the others may have gone on.
    pub fn left_unseen(&mut self) {
        self.0.left = self.0.last_view.is_some();
    }

    /// It has stopped, and Galera's file says where.
    pub fn stopped(&mut self, stop: CleanStop) {
        let memory = &mut self.0;
        memory.left_alone = stop.alone.then_some(stop.position);
        memory.ended_at = stop.in_order.then_some(stop.position);
        // Only forward: a member that never caught up does not forget what it had.
        let last = memory.last_position;
        let further = last.is_none_or(|p| p.history() != stop.position.history() || p.seqno() < stop.position.seqno());
        if further && memory.joining.is_none() {
            memory.last_position = Some(stop.position);
        }
    }

    /// It had all up to here, of the history that it is on, whatever its disk kept of that.
    pub fn had(&mut self, position: Position) {
        if self.beyond(position).is_none() {
            self.0.last_position = Some(position);
        }
    }

    /// The others voted it out.
    pub fn vote_out(&mut self) {
        self.0.voted_out = true;
    }

    /// A primary component was seen that lacks what this member has; where no incarnation tells at which position
    /// both parted, where that component stood.
    pub fn supersede(&mut self, passed_at: Option<Position>) {
        if self.0.damaged.is_none() {
            self.0.superseded = true;
            self.0.passed_at = self.0.passed_at.or(passed_at);
        }
    }

    /// Another member has left in order.
    pub fn part_with(&mut self, member: &str) {
        if !self.0.departed.iter().any(|d| d == member) {
            self.0.departed.push(member.to_owned());
        }
    }

    /// Its data was given up, or set aside. Of the cluster it still knows.
    pub fn abandon(&mut self) {
        let before = std::mem::take(&mut self.0);
        self.0 = Remembered {
            lineage: before.lineage,
            announced: before.announced,
            company: before.company,
            ..Remembered::default()
        };
    }

    /// Its data was replaced by that of a backup, on a person's word; the newest of these incarnations begins there.
    /// `process` is the last one in the error log.
    pub fn go_back(&mut self, lineage: Lineage, process: Option<i32>) {
        self.abandon();
        self.0.accounted = process;
        self.0.incarnation = lineage.newest().map(|restored| restored.id);
        self.0.lineage = lineage;
    }

    /// Anew, for one that cannot be read: what an earlier copy of it told of the past is still so. Of how it left, or
    /// was left, nothing is known any more, and whether it ever heard of a later bootstrap neither; so whoever comes
    /// with data is told from it by an incarnation that begins before everything.
    pub fn mended(earlier: Option<&Remembered>) -> Memory {
        let past_lost = earlier.is_none_or(|before| before.past_lost);
        let earlier = earlier.cloned().unwrap_or_default();
        Memory(Remembered {
            lineage: earlier.lineage,
            incarnation: earlier.incarnation,
            last_position: earlier.last_position,
            // Of the process and the connection to a group that these name, they stay true.
            started: earlier.started,
            accounted: earlier.accounted,
            explained: earlier.explained,
            explained_as: earlier.explained_as,
            copied: earlier.copied,
            strange: earlier.strange,
            announced: earlier.announced,
            company: earlier.company,
            lost_stranger: earlier.lost_stranger,
            left: true,
            past_lost,
            ..Remembered::default()
        })
    }

    /// Whatever kept it from being the one to go on from is over: the cluster goes on from it, or it has the cluster's
    /// own data.
    fn forgive(&mut self) {
        (self.0.voted_out, self.0.superseded, self.0.passed_at) = (false, false, None);
    }
}
