;; CRC32C and CRC32 in WebAssembly SIMD. After a change, run `node scripts/assemble-crc.mjs`.
;;
;; WebAssembly has no carry-less multiplication. Instead, the input is divided by a multiple of the polynomial that has
;; only five or six terms. The eighth power of such a multiple has the same terms, with exponents that count bytes, so
;; the division takes only XOR, on 16 bytes at a time. It leaves a remainder of a few hundred bytes with the same
;; checksum as the input, which is then computed with tables.
;;
;; An instance serves one polynomial. Its memory:
;;
;;       0  sixteen tables of 256 words, written by the host
;;   16384  zeros, which stand for the quotient before the input's start, and are never written
;;   16704  the input, at most 32 KiB, which the quotient overwrites
;;   65216  the remainder
(module
  (memory (export "memory") 1 1)

  ;; Returns the register $c after the bytes in [$at, $end), by slicing-by-16.
  (func $tables (param $c i32) (param $at i32) (param $end i32) (result i32)
    (block $done (loop $next
      (br_if $done (i32.gt_u (i32.add (local.get $at) (i32.const 16)) (local.get $end)))
      (local.set $c (i32.xor (local.get $c) (i32.load (local.get $at))))
      (i32.load offset=0 (i32.shl (i32.load8_u offset=15 (local.get $at)) (i32.const 2)))
      (i32.load offset=1024 (i32.shl (i32.load8_u offset=14 (local.get $at)) (i32.const 2))) i32.xor
      (i32.load offset=2048 (i32.shl (i32.load8_u offset=13 (local.get $at)) (i32.const 2))) i32.xor
      (i32.load offset=3072 (i32.shl (i32.load8_u offset=12 (local.get $at)) (i32.const 2))) i32.xor
      (i32.load offset=4096 (i32.shl (i32.load8_u offset=11 (local.get $at)) (i32.const 2))) i32.xor
      (i32.load offset=5120 (i32.shl (i32.load8_u offset=10 (local.get $at)) (i32.const 2))) i32.xor
      (i32.load offset=6144 (i32.shl (i32.load8_u offset=9 (local.get $at)) (i32.const 2))) i32.xor
      (i32.load offset=7168 (i32.shl (i32.load8_u offset=8 (local.get $at)) (i32.const 2))) i32.xor
      (i32.load offset=8192 (i32.shl (i32.load8_u offset=7 (local.get $at)) (i32.const 2))) i32.xor
      (i32.load offset=9216 (i32.shl (i32.load8_u offset=6 (local.get $at)) (i32.const 2))) i32.xor
      (i32.load offset=10240 (i32.shl (i32.load8_u offset=5 (local.get $at)) (i32.const 2))) i32.xor
      (i32.load offset=11264 (i32.shl (i32.load8_u offset=4 (local.get $at)) (i32.const 2))) i32.xor
      (i32.load offset=12288 (i32.shl (i32.shr_u (local.get $c) (i32.const 24)) (i32.const 2))) i32.xor
      (i32.load offset=13312 (i32.and (i32.shr_u (local.get $c) (i32.const 14)) (i32.const 1020))) i32.xor
      (i32.load offset=14336 (i32.and (i32.shr_u (local.get $c) (i32.const 6)) (i32.const 1020))) i32.xor
      (i32.load offset=15360 (i32.shl (i32.and (local.get $c) (i32.const 255)) (i32.const 2))) i32.xor
      local.set $c
      (local.set $at (i32.add (local.get $at) (i32.const 16)))
      (br $next)))
    (block $done (loop $next
      (br_if $done (i32.ge_u (local.get $at) (local.get $end)))
      (local.set $c (i32.xor (i32.shr_u (local.get $c) (i32.const 8))
        (i32.load (i32.shl (i32.and (i32.xor (local.get $c) (i32.load8_u (local.get $at))) (i32.const 255)) (i32.const 2)))))
      (local.set $at (i32.add (local.get $at) (i32.const 1)))
      (br $next)))
    (local.get $c))

  ;; Returns the register after $length bytes of input. The multiple is x^209 + x^144 + x^54 + x^39 + x^14 + 1, so the
  ;; quotient of the input m is y[i] = m[i] ^ y[i-65] ^ y[i-155] ^ y[i-170] ^ y[i-195] ^ y[i-209].
  (func (export "crc32c") (param $register i32) (param $length i32) (result i32)
    ;; $p is the current position minus 209. $y1 to $y5 are the latest vectors of the quotient.
    (local $p i32) (local $stop i32) (local $y v128)
    (local $y1 v128) (local $y2 v128) (local $y3 v128) (local $y4 v128) (local $y5 v128)
    (if (i32.lt_u (local.get $length) (i32.const 240))
      (then (return
        (call $tables (local.get $register) (i32.const 16704) (i32.add (i32.const 16704) (local.get $length))))))
    (i32.store (i32.const 16704) (i32.xor (i32.load (i32.const 16704)) (local.get $register)))
    (local.set $p (i32.const 16495))
    (local.set $stop (i32.add (local.get $p) (i32.and (i32.sub (local.get $length) (i32.const 224)) (i32.const -16))))
    (loop $next
      ;; The nearest term comes from registers: a load across two recent stores would stall.
      (v128.store offset=209 (local.get $p) (local.tee $y
        (v128.xor
          (v128.xor (v128.xor (v128.load offset=209 (local.get $p)) (v128.load (local.get $p)))
                    (v128.xor (v128.load offset=14 (local.get $p)) (v128.load offset=39 (local.get $p))))
          (v128.xor (v128.load offset=54 (local.get $p))
                    (i8x16.shuffle 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 (local.get $y5) (local.get $y4))))))
      (local.set $y5 (local.get $y4)) (local.set $y4 (local.get $y3)) (local.set $y3 (local.get $y2))
      (local.set $y2 (local.get $y1)) (local.set $y1 (local.get $y))
      (br_if $next (i32.lt_u (local.tee $p (i32.add (local.get $p) (i32.const 16))) (local.get $stop))))
    ;; The last 224 to 239 bytes become the remainder. It receives terms of the quotient only, so it is moved
    ;; elsewhere and replaced with zeros.
    (memory.copy (i32.const 65280) (i32.add (local.get $p) (i32.const 209)) (i32.const 240))
    (local.set $stop (i32.const 65280))
    (loop $next
      (v128.store offset=209 (local.get $p) (v128.const i64x2 0 0))
      (v128.store (local.get $stop)
        (v128.xor
          (v128.xor (v128.xor (v128.load (local.get $stop)) (v128.load (local.get $p)))
                    (v128.xor (v128.load offset=14 (local.get $p)) (v128.load offset=39 (local.get $p))))
          (v128.xor (v128.load offset=54 (local.get $p)) (v128.load offset=144 (local.get $p)))))
      (local.set $p (i32.add (local.get $p) (i32.const 16)))
      (br_if $next (i32.lt_u (local.tee $stop (i32.add (local.get $stop) (i32.const 16))) (i32.const 65504))))
    (call $tables (i32.const 0) (i32.const 65280) (i32.add (i32.const 65504) (i32.and (local.get $length) (i32.const 15)))))

  ;; The same for CRC32, with the multiple x^300 + x^155 + x^117 + x^89 + 1 and a remainder of 304 to 319 bytes.
  (func (export "crc32") (param $register i32) (param $length i32) (result i32)
    ;; $p is the current position minus 300.
    (local $p i32) (local $stop i32)
    (if (i32.lt_u (local.get $length) (i32.const 320))
      (then (return
        (call $tables (local.get $register) (i32.const 16704) (i32.add (i32.const 16704) (local.get $length))))))
    (i32.store (i32.const 16704) (i32.xor (i32.load (i32.const 16704)) (local.get $register)))
    (local.set $p (i32.const 16404))
    (local.set $stop (i32.add (local.get $p) (i32.and (i32.sub (local.get $length) (i32.const 304)) (i32.const -16))))
    (loop $next
      (v128.store offset=300 (local.get $p)
        (v128.xor
          (v128.xor (v128.xor (v128.load offset=300 (local.get $p)) (v128.load (local.get $p)))
                    (v128.xor (v128.load offset=89 (local.get $p)) (v128.load offset=117 (local.get $p))))
          (v128.load offset=155 (local.get $p))))
      (br_if $next (i32.lt_u (local.tee $p (i32.add (local.get $p) (i32.const 16))) (local.get $stop))))
    (memory.copy (i32.const 65216) (i32.add (local.get $p) (i32.const 300)) (i32.const 320))
    (local.set $stop (i32.const 65216))
    (loop $next
      (v128.store offset=300 (local.get $p) (v128.const i64x2 0 0))
      (v128.store (local.get $stop)
        (v128.xor
          (v128.xor (v128.xor (v128.load (local.get $stop)) (v128.load (local.get $p)))
                    (v128.xor (v128.load offset=89 (local.get $p)) (v128.load offset=117 (local.get $p))))
          (v128.load offset=155 (local.get $p))))
      (local.set $p (i32.add (local.get $p) (i32.const 16)))
      (br_if $next (i32.lt_u (local.tee $stop (i32.add (local.get $stop) (i32.const 16))) (i32.const 65520))))
    (call $tables (i32.const 0) (i32.const 65216) (i32.add (i32.const 65520) (i32.and (local.get $length) (i32.const 15))))))
