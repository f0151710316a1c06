"""Trains a small GAN, whose two optimizers take turns, to draw points from a normal distribution.

    python gan.py                       # alone
    hemiola run -n 2 python gan.py      # on two processes, with the same result
    python gan.py --simultaneous        # updates both networks in every step
"""

import argparse

import hemiola.torch
import torch
from torch import nn
from torch.nn.functional import softplus


def network(inputs: int, outputs: int) -> nn.Module:
    return nn.Sequential(nn.Linear(inputs, 32), nn.LeakyReLU(0.2), nn.Linear(32, outputs))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--steps", type=int, default=2000)
    parser.add_argument("--simultaneous", action="store_true")
    options = parser.parse_args()

    torch.manual_seed(0)
    points = torch.tensor([2.0, -1.0]) + 0.5 * torch.randn(4096, 2)
    generator, discriminator = network(4, 2), network(2, 1)
    model = nn.ModuleDict({"generator": generator, "discriminator": discriminator})
    optimizers = [torch.optim.Adam(generator.parameters(), lr=5e-4, betas=(0.5, 0.999)),
                  torch.optim.Adam(discriminator.parameters(), lr=5e-3, betas=(0.5, 0.999))]

    with hemiola.torch.join(model, optimizers) as run:
        for step in run.loader(points, batch_size=128, micro_batch_size=64, steps=options.steps):
            for real in step:
                fake_scores = discriminator(generator(torch.randn(len(real), 4)))
                # `inputs` keeps each loss out of the other network's gradient.
                if options.simultaneous or step.number % 2 == 0:
                    loss = softplus(-discriminator(real)).mean() + softplus(fake_scores).mean()
                    loss.backward(inputs=list(discriminator.parameters()), retain_graph=True)
                if options.simultaneous or step.number % 2 == 1:
                    softplus(-fake_scores).mean().backward(inputs=list(generator.parameters()))
            for optimizer in optimizers:  # one without gradients does nothing
                optimizer.step()

        samples = generator(torch.randn(4096, 4)).detach()
        run.log(error_of_mean=samples.mean(0).dist(points.mean(0)),
                error_of_deviation=samples.std(0).dist(points.std(0)))
        run.save("gan.safetensors")


if __name__ == "__main__":
    main()
