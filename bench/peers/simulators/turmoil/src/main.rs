//! Usage: pp_turmoil <udp|tcp> <nodes> <window> <messages> [tick_us] [default|fast]
//! Every node sends `window` 64-byte messages to each other node, and echoes each message that it receives.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use turmoil::net::{TcpListener, TcpStream, UdpSocket};

static DELIVERED: AtomicU64 = AtomicU64::new(0);

fn bump(buf: &mut [u8]) {
    let counter = u64::from_le_bytes(buf[0..8].try_into().unwrap());
    buf[0..8].copy_from_slice(&(counter + 1).to_le_bytes());
    DELIVERED.fetch_add(1, Relaxed);
}

fn main() {
    let args: Vec<String> = std::env::args().collect();
    let kind = args[1].clone();
    let node_count: usize = args[2].parse().unwrap();
    let window: usize = args[3].parse().unwrap();
    let messages: u64 = args[4].parse().unwrap();
    let tick: u64 = args.get(5).map_or(1000, |s| s.parse().unwrap());
    let delay = args.get(6).map_or("default", |s| s.as_str()).to_string();
    let started = Instant::now();
    let mut b = turmoil::Builder::new();
    b.rng_seed(42)
        .simulation_duration(Duration::from_secs(1_000_000_000))
        .tick_duration(Duration::from_micros(tick))
        .udp_capacity(100_000)
        .tcp_capacity(100_000);
    if delay == "fast" {
        b.min_message_latency(Duration::from_millis(1))
            .max_message_latency(Duration::from_millis(10));
    }
    let mut sim = b.build();
    for i in 0..node_count {
        let kind = kind.clone();
        sim.host(format!("node{i}"), move || {
            let kind = kind.clone();
            async move {
                if kind == "udp" {
                    let s = UdpSocket::bind(("0.0.0.0", 9000)).await?;
                    tokio::time::sleep(Duration::from_millis(5)).await; // Wait until all nodes have bound.
                    let peers: Vec<_> = (0..node_count)
                        .filter(|&j| j != i)
                        .map(|j| (turmoil::lookup(format!("node{j}")), 9000u16))
                        .collect();
                    for &p in &peers {
                        for _ in 0..window {
                            s.send_to(&[7u8; 64], p).await?;
                        }
                    }
                    let mut buf = [0u8; 128];
                    loop {
                        let (len, from) = s.recv_from(&mut buf).await?;
                        bump(&mut buf[..len]);
                        s.send_to(&buf[..len], from).await?;
                    }
                } else {
                    // node i listens; nodes j > i connect to it: one connection per pair
                    let l = TcpListener::bind(("0.0.0.0", 9000)).await?;
                    for j in 0..i {
                        tokio::task::spawn_local(async move {
                            tokio::time::sleep(Duration::from_millis(5)).await;
                            let stream = TcpStream::connect((format!("node{j}"), 9000))
                                .await
                                .unwrap();
                            serve(stream, window).await;
                        });
                    }
                    loop {
                        let (stream, _) = l.accept().await?;
                        tokio::task::spawn_local(serve(stream, window));
                    }
                }
            }
        });
    }
    let mut steps = 0u64;
    while DELIVERED.load(Relaxed) < messages {
        sim.step().unwrap();
        steps += 1;
    }
    let secs = started.elapsed().as_secs_f64();
    let delivered = DELIVERED.load(Relaxed);
    let st = sim.elapsed().as_secs_f64();
    println!(
        "RESULT turmoil-{kind} n={node_count} w={window} tick={tick}us delay={delay} delivered={delivered} steps={steps} sim_s={st:.1} wall={secs:.4} rate={:.0}",
        delivered as f64 / secs
    );
}

async fn serve(mut stream: TcpStream, window: usize) {
    stream.set_nodelay(true).ok();
    for _ in 0..window {
        stream.write_all(&[7u8; 64]).await.unwrap();
    }
    let mut buf = [0u8; 64];
    loop {
        if stream.read_exact(&mut buf).await.is_err() {
            return;
        }
        bump(&mut buf);
        if stream.write_all(&buf).await.is_err() {
            return;
        }
    }
}
