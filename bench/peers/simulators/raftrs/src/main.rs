//! Usage: pp_raftrs <nodes> <batch> <proposals> <move|codec> [group]
//! Runs raft-rs state machines on MemStorage, with one in-memory message queue and 100-byte proposals.
//! batch: the number of proposals that the leader gets before the network runs until it is idle.
//! codec: every message is encoded with protobuf and decoded again.

use protobuf::Message as _;
use raft::{StateRole, prelude::*, storage::MemStorage};
use std::{collections::VecDeque, time::Instant};

struct Net {
    nodes: Vec<RawNode<MemStorage>>,
    q: VecDeque<Message>,
    applied: Vec<u64>,
    msgs: u64,
    bytes: u64,
    codec: bool,
}

impl Net {
    fn ready(&mut self, i: usize) {
        let r = &mut self.nodes[i];
        while r.has_ready() {
            let store = r.raft.raft_log.store.clone();
            let mut ready = r.ready();
            self.q.extend(ready.take_messages());
            if !ready.snapshot().is_empty() {
                store.wl().apply_snapshot(ready.snapshot().clone()).unwrap();
            }
            let mut applied = 0u64;
            for e in ready.take_committed_entries() {
                if !e.data.is_empty() {
                    applied += 1;
                }
            }
            if !ready.entries().is_empty() {
                store.wl().append(ready.entries()).unwrap();
            }
            if let Some(hs) = ready.hs() {
                store.wl().set_hardstate(hs.clone());
            }
            self.q.extend(ready.take_persisted_messages());
            let mut l = r.advance(ready);
            if let Some(commit) = l.commit_index() {
                store.wl().mut_hard_state().set_commit(commit);
            }
            self.q.extend(l.take_messages());
            for e in l.take_committed_entries() {
                if !e.data.is_empty() {
                    applied += 1;
                }
            }
            r.advance_apply();
            self.applied[i] += applied;
        }
    }
    fn run(&mut self) {
        while let Some(mut message) = self.q.pop_front() {
            self.msgs += 1;
            if self.codec {
                let b = message.write_to_bytes().unwrap();
                self.bytes += b.len() as u64;
                message = Message::default();
                message.merge_from_bytes(&b).unwrap();
            }
            let to = (message.to - 1) as usize;
            self.nodes[to].step(message).unwrap();
            self.ready(to);
        }
    }
    fn compact(&mut self) {
        for r in &mut self.nodes {
            let args = r.raft.raft_log.applied;
            if args > 200 {
                r.raft.raft_log.store.wl().compact(args - 100).unwrap();
            }
        }
    }
}

fn main() {
    let args: Vec<String> = std::env::args().collect();
    let node_count: usize = args[1].parse().unwrap();
    let batch: u64 = args[2].parse().unwrap();
    let total: u64 = args[3].parse().unwrap();
    let codec = args[4] == "codec";
    let log = slog::Logger::root(slog::Discard, slog::o!());
    let voters: Vec<u64> = (1..=node_count as u64).collect();
    let nodes = voters
        .iter()
        .map(|&id| {
            let cfg = Config {
                id,
                election_tick: 10,
                heartbeat_tick: 1,
                max_size_per_msg: 1 << 20,
                max_inflight_msgs: 256,
                ..Default::default()
            };
            RawNode::new(
                &cfg,
                MemStorage::new_with_conf_state(ConfState::from((voters.clone(), vec![]))),
                &log,
            )
            .unwrap()
        })
        .collect();
    let mut net = Net {
        nodes,
        q: VecDeque::new(),
        applied: vec![0; node_count],
        msgs: 0,
        bytes: 0,
        codec,
    };
    let group = args.get(5).map_or(false, |s| s == "group");
    if group {
        for r in &mut net.nodes {
            r.set_batch_append(true);
        }
    } // coalesce MsgAppends waiting to be sent
    net.nodes[0].campaign().unwrap();
    net.ready(0);
    net.run();
    assert!(net.nodes[0].raft.state == StateRole::Leader);
    net.msgs = 0;
    net.bytes = 0;
    let started = Instant::now();
    let (mut done, mut since) = (0u64, 0u64);
    while done < total {
        for _ in 0..batch {
            net.nodes[0].propose(vec![], vec![7u8; 100]).unwrap();
        }
        done += batch;
        since += batch;
        net.ready(0);
        net.run();
        if since >= 4096 {
            net.compact();
            since = 0;
        }
    }
    let s = started.elapsed().as_secs_f64();
    assert!(
        net.applied.iter().all(|&x| x + batch >= done),
        "{:?}",
        net.applied
    );
    println!(
        "RESULT raft-rs n={node_count} batch={batch} mode={} group={group} proposals={done} msgs={} bytes={} applied={:?} wall={s:.4} proposals/s={:.0} msgs/s={:.0}",
        args[4],
        net.msgs,
        net.bytes,
        net.applied,
        done as f64 / s,
        net.msgs as f64 / s
    );
}
