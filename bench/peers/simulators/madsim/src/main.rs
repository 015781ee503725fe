//! Usage: pp_madsim <ep|udp|tcp> <nodes> <window> <messages>. Build with RUSTFLAGS="--cfg madsim".
//! Every node sends `window` 64-byte messages to each other node, and echoes each message that it receives.

use madsim::{
    net::{Endpoint, TcpListener, TcpStream, UdpSocket},
    runtime::Runtime,
    time::sleep,
};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

static DELIVERED: AtomicU64 = AtomicU64::new(0);

fn bump(buf: &mut [u8]) {
    let counter = u64::from_le_bytes(buf[0..8].try_into().unwrap());
    buf[0..8].copy_from_slice(&(counter + 1).to_le_bytes());
    DELIVERED.fetch_add(1, Relaxed);
}

async fn serve(mut stream: TcpStream, window: usize) {
    for _ in 0..window {
        stream.write_all(&[7u8; 64]).await.unwrap();
        stream.flush().await.unwrap();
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
        if stream.flush().await.is_err() {
            return;
        }
    }
}

fn main() {
    let args: Vec<String> = std::env::args().collect();
    let kind = args[1].clone();
    let node_count: usize = args[2].parse().unwrap();
    let window: usize = args[3].parse().unwrap();
    let messages: u64 = args[4].parse().unwrap();
    let started = Instant::now(); // Outside the runtime, so this is the real clock.
    let rt = Runtime::with_seed_and_config(42, Default::default());
    let kind2 = kind.clone();
    let sim_s = rt.block_on(async move {
        let h = madsim::runtime::Handle::current();
        let start = madsim::time::Instant::now();
        for i in 0..node_count {
            let node = h
                .create_node()
                .name(format!("n{i}"))
                .ip(format!("10.0.0.{}", i + 1).parse().unwrap())
                .build();
            let kind = kind2.clone();
            node.spawn(async move {
                let addr: std::net::SocketAddr = format!("10.0.0.{}:9000", i + 1).parse().unwrap();
                let peers: Vec<std::net::SocketAddr> = (0..node_count)
                    .filter(|&j| j != i)
                    .map(|j| format!("10.0.0.{}:9000", j + 1).parse().unwrap())
                    .collect();
                let mut buf = [0u8; 128];
                match kind.as_str() {
                    "ep" => {
                        let s = Endpoint::bind(addr).await.unwrap();
                        sleep(Duration::from_millis(5)).await;
                        for &p in &peers {
                            for _ in 0..window {
                                s.send_to(p, 1, &[7u8; 64]).await.unwrap();
                            }
                        }
                        loop {
                            let (len, from) = s.recv_from(1, &mut buf).await.unwrap();
                            bump(&mut buf[..len]);
                            s.send_to(from, 1, &buf[..len]).await.unwrap();
                        }
                    }
                    "udp" => {
                        let s = UdpSocket::bind(addr).await.unwrap();
                        sleep(Duration::from_millis(5)).await;
                        for &p in &peers {
                            for _ in 0..window {
                                s.send_to(p, &[7u8; 64]).await.unwrap();
                            }
                        }
                        loop {
                            let (len, from) = s.recv_from(&mut buf).await.unwrap();
                            bump(&mut buf[..len]);
                            s.send_to(from, &buf[..len]).await.unwrap();
                        }
                    }
                    _ => {
                        let l = TcpListener::bind(addr).await.unwrap();
                        for &p in peers.iter().filter(|p| **p < addr) {
                            madsim::task::spawn(async move {
                                sleep(Duration::from_millis(5)).await;
                                let stream = TcpStream::connect(p).await.unwrap();
                                serve(stream, window).await;
                            });
                        }
                        loop {
                            let (stream, _) = l.accept().await.unwrap();
                            madsim::task::spawn(serve(stream, window));
                        }
                    }
                }
            });
        }
        while DELIVERED.load(Relaxed) < messages {
            sleep(Duration::from_millis(10)).await;
        }
        start.elapsed().as_secs_f64()
    });
    let secs = started.elapsed().as_secs_f64();
    let delivered = DELIVERED.load(Relaxed);
    println!(
        "RESULT madsim-{kind} n={node_count} w={window} delivered={delivered} sim_s={sim_s:.1} wall={secs:.4} rate={:.0}",
        delivered as f64 / secs
    );
}
