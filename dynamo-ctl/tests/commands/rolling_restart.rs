//! Rolling restarts behind a load balancer.
