"""Answers every A query on port 5353 with 192.0.2.77, for the test of forwarded zones.

usage: name_server.py ADDRESS
"""

import socket
import sys

HEADER = 12
RECORD = bytes.fromhex("c00c 0001 0001 00000001 0004") + socket.inet_aton("192.0.2.77")

server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
# Bound to all addresses, it would answer pods from that of their gateway, and CoreDNS would drop the answer.
server.bind((sys.argv[1], 5353))
while True:
    query, client = server.recvfrom(512)
    question = query[HEADER : query.index(0, HEADER) + 5]
    answers = 1 if question.endswith(bytes.fromhex("0001 0001")) else 0
    header = query[:2] + bytes.fromhex(f"8180 0001 {answers:04x} 0000 0000")
    server.sendto(header + question + RECORD * answers, client)
